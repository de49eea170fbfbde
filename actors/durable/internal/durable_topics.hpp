// What the handle of a topic does in the turn of a durable engine.
#pragma once

#include "hanse/actors/durable/internal/durable_engine.hpp"
#include "hanse/actors/pending.hpp"

namespace hanse::internal {

/// Makes the engine a subscriber in its open turn, and changes `request` so that it continues after the last event that
/// it has committed. Returns whether it was a subscriber before.
expected<bool> subscribe_engine(durable_engine& turn, subscribe_request& request);

/// Returns the topic_listener_actor of a durable engine. It logs the events that the engine misses under its `name`,
/// and lets a log wait for the engine. A gap gets a turn in its place among the events, as a message of
/// `gap_protocol`. Events that do not fit the engine's queue become a gap when the queue has room again.
caf::strong_actor_ptr make_event_sink(const std::shared_ptr<durable_engine>& engine, const std::string& name);

const protocol_id& gap_protocol();

/// Errors: those of msgpack_reader.
expected<topic_gap> read_gap(const envelope& message);

/// Returns the handler of the open turn, whose message is a gap. If the gap must wait until the engine's actor has
/// subscribed again, undoes the turn and returns nothing.
std::function<void()> handler_of_gap(durable_engine& turn, const envelope& message);

/// If `subscriber` is the engine of the turn, prepares `request` for it. `on_gap` then runs in the turn that moves the
/// engine's cursor past the gap. Returns the function by which a later turn ends the subscription.
std::function<void()> subscribe_in_turn(durable_engine& turn, const caf::strong_actor_ptr& subscriber,
                                        subscribe_request& request, std::function<void(const topic_notice&)> on_gap);

} // namespace hanse::internal
