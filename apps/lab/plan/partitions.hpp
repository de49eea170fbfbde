// The shapes of partitions, for schedules, for the steps of scenarios and for tests.
#pragma once

#include "hanse/crypto/random.hpp"
#include "hanse/lab/plan/scenario.hpp"

namespace hanse::sim {

/// Returns how many nodes a partition of this shape needs to block any path.
constexpr std::uint32_t nodes_needed(partition_mode mode) {
  return mode == partition_mode::ring ? 4 : mode == partition_mode::bridge ? 3 : 2;
}

/// Returns a partition that cuts `some` off from the other nodes of 0 to `nodes` - 1. Precondition: `some` ascend.
node_sides apart_from_rest(std::vector<std::uint32_t> some, std::uint32_t nodes);

/// Returns a partition of the nodes 0 to `nodes` - 1. The node `subject` is in the minority, or is the bridge, and the
/// others get random places. With `asymmetric`, only what it sends is blocked. With `symmetric` and `flapping`, it is
/// cut off as with `one`.
node_sides partition_around(std::uint32_t subject, std::uint32_t nodes, partition_mode mode, random_source& random);

} // namespace hanse::sim
