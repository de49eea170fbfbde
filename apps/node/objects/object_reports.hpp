// The durable objects of an engine, as the control socket shows them.
#pragma once

#include "hanse/actors/object_data.hpp"
#include "hanse/control/control_backend.hpp"

namespace hanse::app {

/// These return a page. `after` is empty or 0 at first, and then the "continue_after" of the last page.
control_result list_objects(node& n, const identity& engine, const std::string& prefix,
                            const std::optional<std::string>& after);
control_result list_object_states(node& n, const identity& engine, const std::string& prefix,
                                  const std::optional<std::string>& after, bool with_digests);
control_result list_conversations(node& n, const identity& engine, std::uint64_t after);

/// Shows an object as it is, and then may end its workflows or erase it. Errors: `not_found`, `engine_down`.
control_result show_object(node& n, const identity& engine, const std::string& key, bool ends_waiting, bool erases);

} // namespace hanse::app
