// Lets a command confirm a change only when the node has stored it.
#pragma once

#include "hanse/actors/node_parts.hpp"
#include "hanse/actors/operation.hpp"

namespace hanse::app {

/// Waits until all that the node's actors have given to its store is durable. Error: `io_error`, as on a full disk.
inline expected<unit> await_disk(const node_parts& parts) {
  return operate::await_store(*parts.node);
}

} // namespace hanse::app
