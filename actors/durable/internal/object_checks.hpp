// What the commands of an operator check before they change the objects of an engine.
#pragma once

#include "hanse/actors/object_data.hpp"

namespace hanse::internal {

/// Decides whether the states may replace the stored ones. A stored state is empty if there is no such object.
using state_check =
    std::function<expected<unit>(const std::vector<object_state>& next, const std::vector<bytes>& stored)>;

/// As `write_object_states`. It also fails with the error of `check`, which runs under the engine's lock.
expected<unit> replace_states(node& n, const identity& engine, std::vector<object_state> states, state_check check);

/// Error: `schema_mismatch` if the engine is in C++, and none of its handlers reads one of the states.
expected<unit> check_state_types(node& n, const identity& engine, const std::vector<object_state>& states);

/// See key_moves::check_siblings.
expected<unit> check_siblings(node& n, const identity& engine);

} // namespace hanse::internal
