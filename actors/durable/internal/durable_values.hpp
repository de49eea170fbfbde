// What the handle of a domain does with its values in the turn of a durable engine.
#pragma once

#include "hanse/actors/pending.hpp"
#include "hanse/actors/turns/durable_engine.hpp"
#include "hanse/protocols/turn/internal/value_write.hpp"

namespace hanse::internal {

/// Makes the write part of the turn's commit. The result continues in the actor `self` when the value is durable at
/// this node, or when the write is given up. Without an actor, the node logs a failure.
pending<unit> write_value_in_turn(durable_engine& turn, const node_core& core, const caf::strong_actor_ptr& self,
                                  const value_write& write);

} // namespace hanse::internal
