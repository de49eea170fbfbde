// Turns the body of an answer into the JSON of a response.
#pragma once

#include "hanse/cli/contracts/interface.hpp"

namespace hanse::app::ingress {

using namespace contract;

/// Returns null for no result, the value for one, and a list for several. A value that differs from its description,
/// as after an upgrade, is written as in `hanse send`. Errors: those of msgpack_reader.
expected<std::string> json_of_results(const interface& engine, const handler& h, byte_view body);

} // namespace hanse::app::ingress
