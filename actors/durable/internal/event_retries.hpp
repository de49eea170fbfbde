// Reads the events that a durable engine has recorded as unhandled from their topic's log, and runs them again.
#pragma once

#include "hanse/actors/node.hpp"
#include "hanse/protocols/turn/internal/unhandled_events.hpp"

namespace hanse::internal {

expected<std::vector<unhandled_events>> unhandled_events_of(node& n, const identity& engine);

/// Returns when each event that a log still has has had its turn. The events that remain stay recorded.
/// Errors: `engine_down`, `not_found` (the engine does not subscribe), `timed_out`, `expired` (no log has some of the
/// events), `engine_error` (the engine has skipped some of them again).
expected<unit> retry_events(node& n, const identity& engine, const unhandled_events& record);

} // namespace hanse::internal
