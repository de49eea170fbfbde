// Shows the body of a message in the journal of a run.
#pragma once

#include "hanse/protocols/wire/codec.hpp"

#include <string>

namespace hanse::app {

/// Returns the arguments as JSON, or their size if they are no msgpack. A signed value or a certificate shows its type
/// and its content, as in `["vote",vote [7,"a1b2"]]`.
std::string body_in_words(byte_view arguments);

} // namespace hanse::app
