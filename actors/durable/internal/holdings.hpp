// Who holds how much of a node's tables, queues and disks, and how an operator frees that capacity. These functions
// wait, so an actor must not call them.
#pragma once

#include "hanse/actors/node.hpp"

namespace hanse::internal {

struct holding {
  identity holder;       ///< a node, or the receiver or source of messages of this node
  std::string_view what; ///< the name of a limit (capacity.hpp), or `kept_bytes`
  std::uint64_t amount = 0;
  std::uint64_t size = 0; ///< of the limit; 0 for `kept_bytes`, which share what an engine's quota leaves free
  identity engine = {};   ///< that has the `kept_bytes`
};

/// Leaves out what the node holds itself.
expected<std::vector<holding>> holdings_of(node& n);

/// Refuses the messages of `holder` that running durable engines keep, gives up what these have not delivered to it,
/// and forgets its idempotency keys and old watermarks. Returns when that is on the disk.
expected<unit> drop_holdings(node& n, const identity& holder);

} // namespace hanse::internal
