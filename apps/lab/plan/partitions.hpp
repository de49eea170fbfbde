// The shapes of partitions, for schedules, for the steps of scenarios and for tests.
#pragma once

#include "hanse/crypto/random.hpp"
#include "hanse/lab/scenario/scenario.hpp"

namespace hanse::sim {

/// Paths that are blocked, each from one node to another, by their indices.
using blocked_paths = std::vector<std::pair<std::uint32_t, std::uint32_t>>;

/// Returns how many nodes a partition of this shape needs to block any path.
constexpr std::uint32_t nodes_needed(partition_mode mode) {
  return mode == partition_mode::ring ? 4 : mode == partition_mode::bridge ? 3 : 2;
}

/// Returns whether a partition into halves, or a ring, blocks more pairs than a run without nodes may list.
constexpr bool halves_have_too_many_pairs(std::uint64_t nodes) {
  return nodes * nodes / 4 > bare_pairs_max;
}

/// Returns the paths that a partition blocks among the nodes 0 to `nodes` - 1. The node `subject` is in the minority,
/// or is the bridge, and the others get random places. With `asymmetric`, only what it sends is blocked. With
/// `symmetric` and `flapping`, it is cut off as with `one`.
blocked_paths partition_around(std::uint32_t subject, std::uint32_t nodes, partition_mode mode, random_source& random);

/// Draws a partition as `partition_around` does, but returns the nodes on each side instead of the blocked paths, whose
/// number grows with the square of the nodes. The bridging node of a `bridge` is on neither side.
/// Precondition: `mode` is `one`, `majority` or `bridge`.
std::array<std::vector<std::uint32_t>, 2> sides_around(std::uint32_t subject, std::uint32_t nodes, partition_mode mode,
                                                       random_source& random);

} // namespace hanse::sim
