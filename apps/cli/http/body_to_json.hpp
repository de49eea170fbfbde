// Turns the body of an answer into the JSON of a response.
#pragma once

#include "hanse/cli/contracts/interface.hpp"

namespace hanse::app::ingress {

using namespace contract;

/// Whether a union of Python would take the digits of a large integer for another of its types. The integer is then
/// written {"$integer": "DIGITS"}.
bool spells_integers(const shape& variant);

/// Returns null for no result, the value for one, and a list for several. A value that differs from its description,
/// as after an upgrade, is written as in `hanse send`. Errors: those of msgpack_reader.
expected<std::string> json_of_results(const interface& engine, const handler& h, byte_view body);

/// Returns a list of values without declared types, as in `hanse send`. Errors: those of msgpack_reader.
expected<std::string> json_of_values(byte_view body);

} // namespace hanse::app::ingress
