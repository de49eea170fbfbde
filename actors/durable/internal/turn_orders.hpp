// How the handles of topics and domains act in the turn of a durable engine: through its outbox.
#pragma once

#include "hanse/actors/durable/internal/durable_engine.hpp"
#include "hanse/actors/pending.hpp"

namespace hanse::internal {

/// Makes an order to a topic or a domain part of the turn's commit. The result continues in the actor `self` when the
/// order is done or abandoned. Without an actor, the node logs a failure.
pending<unit> order_in_turn(durable_engine& turn, const caf::strong_actor_ptr& self, const identity& to,
                            const protocol_id& protocol, shared_bytes body);

} // namespace hanse::internal
