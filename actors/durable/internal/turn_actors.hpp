// Which actor runs the turns of a durable engine. An actor is known here from its constructor on, before it is hosted.
#pragma once

#include "hanse/actors/durable/durable_engine.hpp"

namespace hanse::internal {

bool is_actor_of(const durable_engine& engine, const caf::strong_actor_ptr& actor); ///< thread-safe

} // namespace hanse::internal
