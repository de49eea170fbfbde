// The engines that a durable engine spawns in its turns.
#pragma once

#include "hanse/actors/durable/internal/durable_engine.hpp"

namespace hanse::internal {

/// Makes an engine that was just hosted part of the turn that has spawned it. If the turn does not commit, the child
/// ends. A `durable` child starts when the turn has committed, so it has stored and sent nothing before.
void adopt_child(durable_engine& turn, const std::shared_ptr<node_core>& core, const identity& id,
                 std::string_view name, const caf::strong_actor_ptr& actor,
                 const std::shared_ptr<durable_engine>& durable);

/// Whether the turn constructs the state of an engine whose child still runs. That child is not spawned a second time.
/// Errors: `already_exists` (the child is being erased).
expected<bool> is_running_child(durable_engine& turn, const node_core& core, const identity& child);

/// Returns the key that the engine has stored for its child of this name, or a new key if there is no such child.
/// Errors: `already_exists` (the name does not stand for one child).
expected<key_pair> key_of_child_called(durable_engine& turn, const node_core& core, const std::string& name);

/// As durable_context::erase_child.
expected<unit> erase_child(durable_engine& turn, const std::weak_ptr<node_core>& core, const identity& parent,
                           const identity& child);

/// Lets the children that an engine has not spawned again at its start deliver their last messages, and goes on
/// erasing those that it has erased.
void resume_ended_children(const std::weak_ptr<node_core>& core, const identity& parent);

} // namespace hanse::internal
