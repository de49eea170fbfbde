// The durable objects of an engine, as the control socket shows them.
#pragma once

#include "hanse/actors/object_data.hpp"
#include "hanse/control/requests/engines.hpp"

namespace hanse::app {

/// These return a page. `after` is empty or 0 at first, and then the "continue_after" of the last page.
expected<engine_objects_request::reply> list_objects(node& n, const identity& engine, const page_of_objects& r);
expected<engine_states_request::reply> list_object_states(node& n, const identity& engine,
                                                          const engine_states_request& r);
expected<engine_waiting_request::reply> list_conversations(node& n, const identity& engine, std::uint64_t after);

/// Shows an object as it is, and then may end its workflows or erase it. Errors: `not_found`, `engine_down`.
expected<engine_object_request::reply> show_object(node& n, const identity& engine, const engine_object_request& r);

} // namespace hanse::app
