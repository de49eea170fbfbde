// Fields of CAF's classes for which CAF has no getter or no setter.
#pragma once

#include "hanse/actors/caf_private/actor_access.hpp"

namespace hanse::compat {

/// Returns the same error with another context.
inline caf::error with_context(const caf::error& e, caf::message context) {
  auto changed = e;
  const_cast<caf::message&>(changed.context()) = std::move(context);
  return changed;
}

/// Sets the `node()` of an actor system, which CAF allows only to its own modules. Call it before the first actor is
/// spawned, because each actor copies that value.
inline void set_node(caf::actor_system& system, caf::node_id node) {
  const_cast<caf::node_id&>(system.node()) = std::move(node);
}

/// The address of a message's content, which all copies of the message share.
inline const void* content_address(const caf::message& m) {
  return m.cptr();
}

inline bool is_last_copy(const caf::message& m) {
  return m.cptr()->unique();
}

/// The number of handles to an actor. `Pointer` is a strong or a weak one.
template <class Pointer>
std::size_t handle_count(const Pointer& actor) {
  return actor->strong_refs;
}

/// Whether no other handle or address names this actor. All handles together hold one weak reference.
inline bool is_last_handle(const caf::strong_actor_ptr& actor) {
  return actor->strong_refs == 1 && actor->weak_refs == 1;
}

} // namespace hanse::compat
