// The identity that an actor has in its own process. Own peers send it along with each handle and sender, so that the
// actor's proxies have the same `id()` and `node()`. Layout: protocols/unicast/ordered_session.cpp.
#pragma once

#include "hanse/protocols/wire/call_header.hpp"

#include <caf/node_id.hpp>

namespace hanse::internal {

/// A proxy whose actor's home is unknown has an *alias*: an id from here on. CAF counts its actors from 1, so an alias
/// that is serialized names no actor in any process.
inline constexpr caf::actor_id first_alias = caf::actor_id{1} << 62;

/// As the sender of a delegated message, it stands for a caller that must look neither anonymous nor like an actor.
inline constexpr reference unnamed_sender{{std::byte{1}}};

struct actor_home {
  identity node; ///< that hosts the actor
  caf::node_id process;
  caf::actor_id id = 0;
  friend bool operator==(const actor_home& a, const actor_home& b) {
    return a.id == b.id && a.node == b.node && a.process == b.process;
  }
};

/// Adds a home to those of a frame that the process `writer` sends.
void append_home(bytes& homes, const actor_address& address, const actor_home& home, const caf::node_id& writer);

/// Errors: those of msgpack_reader, `bad_value`.
expected<std::vector<std::pair<actor_address, actor_home>>> decode_homes(byte_view homes, const caf::node_id& writer);

} // namespace hanse::internal
