// Follows the actor of a hosted engine through its restarts, until it has ended for good.
#pragma once

#include "hanse/actors/base/caf_compat.hpp"
#include "hanse/protocols/routing/local_messages.hpp"

namespace hanse::internal {

/// Restarts an engine that has failed, if `restart` is set and allows that. Otherwise, calls `on_end`. `hosting`
/// expires when the engine is released. Its identity may then belong to another actor, which must go on.
void follow_engine(const caf::strong_actor_ptr& engine, const std::function<receiver()>& restart,
                   const std::weak_ptr<void>& hosting, const std::function<void(const caf::error&)>& on_end);

} // namespace hanse::internal
