// The durable objects of an engine, as the control socket shows them.
#pragma once

#include "hanse/actors/object_data.hpp"
#include "hanse/common/control/control_backend.hpp"

namespace hanse::app {

/// These return a page. `after` is empty or 0 at first, and then the "continue_after" of the last page.
control_result list_objects(node& n, const identity& engine, const std::string& prefix,
                            const std::optional<std::string>& after);
control_result list_object_states(node& n, const identity& engine, const std::string& prefix,
                                  const std::optional<std::string>& after);
control_result list_conversations(node& n, const identity& engine, std::uint64_t after);

struct state_import {
  std::vector<object_state> states;
  std::map<std::string, std::string> versions; ///< by key, as they were exported
  bool rolls_back = false;                     ///< an object may have changed since its version
  bool only_checks = false;
};

/// Errors: those of `write_object_states`, `stale` if an object has changed since its version, and `schema_mismatch`
/// if the engine cannot read a state with its own types.
expected<unit> import_states(node& n, const identity& engine, state_import wish);

/// Shows an object as it is, and then may end its conversations or erase it. Errors: `not_found`, `engine_down`.
control_result show_object(node& n, const identity& engine, const std::string& key, bool ends_waiting, bool erases);

} // namespace hanse::app
