// Lets a command confirm a change only when the node has stored it.
#pragma once

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/node_parts.hpp"

namespace hanse::app {

/// Waits until all that the node's actors have given to its store is durable. Error: `io_error`, as on a full disk.
inline expected<unit> await_disk(const node_parts& parts) {
  const auto& core = *parts.node->core();
  return hanse::internal::ask<unit>(core, core.store, write_atom_v, std::vector<record>{});
}

} // namespace hanse::app
