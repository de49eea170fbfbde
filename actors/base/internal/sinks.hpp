// Actors without a mailbox, which take each message in the thread of its sender.
#pragma once

#include "hanse/actors/base/caf_compat.hpp"

namespace hanse::internal {

/// Gets the message that a sink has taken, and a function that answers it.
using sink_reply = std::function<void(const caf::message&, std::function<void()> respond)>;

/// Returns an actor that calls `take` for each message. It answers a request at once, unless `reply` chooses the time.
caf::strong_actor_ptr make_sink(caf::actor_system& system, std::function<void(caf::message&)> take,
                                sink_reply reply = {});
bool is_sink(const caf::strong_actor_ptr& actor);

} // namespace hanse::internal
