// The channel of a thread that runs a durable turn. Nothing that a turn sends may leave before the turn has committed,
// and nothing at all if it is undone.
//
// - A reliable call becomes part of the commit. The engine stores it, and repeats it until it has an outcome, also
//   after a restart. While this process lives, the outcome returns to the proxy.
// - Any other message is only deferred. It goes to the proxy's own channel after the commit, and a crash loses it.
#pragma once

#include "hanse/actors/engine/handles/channel.hpp"

namespace hanse::internal {

/// A node has one for all its proxies, because the state is that of current_turn.
class turn_channel final : public channel {
public:
  bool send(remote_actor& to, outgoing&& message, compat::host_type* host) override;
};

} // namespace hanse::internal
