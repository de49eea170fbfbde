#include "hanse/lab/plan/partitions.hpp"

#include <algorithm>

namespace hanse::sim {
namespace {

// A shape is defined on places, which are numbered from 0. The node that the shape is centred on has place 0, and the
// other nodes get the remaining places at random.

constexpr std::size_t no_side = 2;

/// Returns on which side of the partition a place lies: 0, 1, or `no_side` for the bridging node.
std::size_t side_of(std::uint32_t place, std::uint32_t nodes, partition_mode mode) {
  if (mode == partition_mode::bridge && place == 0) return no_side;
  const auto first_of_second_side = mode == partition_mode::majority ? std::max(1U, (nodes - 1) / 2)
                                    : mode == partition_mode::bridge ? (nodes + 1) / 2
                                                                     : 1;
  return place < first_of_second_side ? 0 : 1;
}

/// Returns whether the path between two different places is blocked.
bool is_blocked_in_shape(std::uint32_t from, std::uint32_t to, std::uint32_t nodes, partition_mode mode) {
  if (mode == partition_mode::asymmetric) return from == 0;
  if (mode == partition_mode::ring) { // with its neighbours on both sides, a node has the smallest possible majority
    const auto distance = std::max(from, to) - std::min(from, to);
    return std::min(distance, nodes - distance) > (nodes / 2 + 1) / 2;
  }
  const auto a = side_of(from, nodes, mode), b = side_of(to, nodes, mode);
  return a != b && a != no_side && b != no_side;
}

/// Assigns the nodes to the places of a shape. Entry i of the result is the index of the node at place i.
std::vector<std::uint32_t> draw_places(std::uint32_t subject, std::uint32_t nodes, random_source& random) {
  std::vector<std::uint32_t> places{subject};
  for (std::uint32_t node = 0; node < nodes; ++node)
    if (node != subject) places.push_back(node);
  for (std::uint32_t i = 1; i < nodes; ++i) std::swap(places[i], places[i + random.below(nodes - i)]);
  return places;
}

} // namespace

blocked_paths partition_around(std::uint32_t subject, std::uint32_t nodes, partition_mode mode, random_source& random) {
  const auto places = draw_places(subject, nodes, random);
  blocked_paths paths;
  for (std::uint32_t from = 0; from < nodes; ++from) {
    // These shapes cut off only place 0. Skipping the other receivers keeps them quick among many nodes.
    const bool loses_only_subject = from != 0 && mode <= partition_mode::one;
    for (std::uint32_t to = 0; to < (loses_only_subject ? 1 : nodes); ++to)
      if (from != to && is_blocked_in_shape(from, to, nodes, mode)) paths.emplace_back(places[from], places[to]);
  }
  return paths;
}

std::array<std::vector<std::uint32_t>, 2> sides_around(std::uint32_t subject, std::uint32_t nodes, partition_mode mode,
                                                       random_source& random) {
  const auto places = draw_places(subject, nodes, random);
  std::array<std::vector<std::uint32_t>, 2> sides;
  for (std::uint32_t place = 0; place < nodes; ++place)
    if (const auto side = side_of(place, nodes, mode); side != no_side) sides[side].push_back(places[place]);
  return sides;
}

} // namespace hanse::sim
