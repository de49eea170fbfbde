// The events that a durable engine's rule has refused, as an operator sees and retries them.
#pragma once

#include "hanse/actors/node_parts.hpp"
#include "hanse/protocols/turn/internal/refused_events.hpp"

namespace hanse::app {

expected<std::vector<internal::refused_events>> refused_events_of(node& n, const identity& engine);

/// Reads the events from the topic's log, and queues those that the engine's rule admits now.
/// Errors: `engine_down`, `table_full`; `permission_denied` or `expired` if some of the events remain.
expected<unit> retry_refused(const node_parts& n, const identity& engine, const internal::refused_events& refused);

expected<unit> drop_refused(const node_parts& n, const identity& engine, const internal::refused_events& refused);

} // namespace hanse::app
