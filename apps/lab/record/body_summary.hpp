// Shows the body of a message in a picture of a run.
#pragma once

#include "hanse/protocols/wire/codec.hpp"

#include <string>

namespace hanse::app {

/// What a signed value or a certificate claims.
struct signed_outline {
  std::string_view type;
  byte_view content;
  std::size_t signers = 0, members = 0;
};

/// Returns nothing for other bytes. Does not verify, because that would fill the nodes' caches and so change the run.
std::optional<signed_outline> look_into_signed(byte_view wire);

/// Returns the arguments as JSON, or their size if they are no msgpack. A signed value or a certificate shows its type
/// and its content, as in `["vote",vote [7,"a1b2"]]`.
std::string body_in_words(byte_view arguments);

} // namespace hanse::app
