// Which actors of this process are engines, on any of its nodes. Nodes may share an actor system. Thread-safe.
#pragma once

#include "hanse/actors/node.hpp"
#include "hanse/protocols/routing/gate.hpp"

namespace hanse::internal {

struct local_engine_info {
  caller_info who = {}; ///< empty if the actor is no engine
  std::span<const handler_types> handlers = {};
  bool is_leased = false; ///< it is only hosted for nodes that know no references
  std::shared_ptr<const gate> rules = {};

  bool is_engine() const noexcept { return who.id && !is_leased; }
};

void list_engine(const caf::strong_actor_ptr& actor, const local_engine_info& info);
void unlist_engine(const caf::strong_actor_ptr& actor, const identity& id);
local_engine_info engine_info_of(const caf::strong_actor_ptr& actor);

/// Returns false, unless the actor is not listed and was spawned during a `begin_hosting` that still lasts. Then it
/// calls `then` when that ends.
bool await_hosting(const caf::strong_actor_ptr& actor, const std::function<void()>& then);

} // namespace hanse::internal
