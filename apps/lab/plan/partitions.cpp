#include "hanse/lab/plan/partitions.hpp"

#include <algorithm>

namespace hanse::sim {
namespace {

/// Returns whether the path between two different places is blocked. The subject has place 0.
bool is_blocked_in_shape(std::uint32_t from, std::uint32_t to, std::uint32_t nodes, partition_mode mode) {
  const auto low = std::min(from, to), high = std::max(from, to);
  const auto are_apart = [&](std::uint32_t first_of_second_half) {
    return low < first_of_second_half && high >= first_of_second_half;
  };
  switch (mode) {
  case partition_mode::asymmetric:
    return from == 0;
  case partition_mode::majority:
    return are_apart(std::max(1U, (nodes - 1) / 2));
  case partition_mode::bridge:
    return low != 0 && are_apart((nodes + 1) / 2);
  case partition_mode::ring: // with its neighbours on both sides, a node has the smallest possible majority
    return std::min(high - low, nodes - (high - low)) > (nodes / 2 + 1) / 2;
  default:
    return low == 0;
  }
}

} // namespace

blocked_paths partition_around(std::uint32_t subject, std::uint32_t nodes, partition_mode mode, random_source& random) {
  std::vector<std::uint32_t> places{subject};
  for (std::uint32_t node = 0; node < nodes; ++node)
    if (node != subject) places.push_back(node);
  for (std::uint32_t i = 1; i < nodes; ++i) std::swap(places[i], places[i + random.below(nodes - i)]);
  blocked_paths paths;
  for (std::uint32_t from = 0; from < nodes; ++from)
    for (std::uint32_t to = 0; to < nodes; ++to)
      if (from != to && is_blocked_in_shape(from, to, nodes, mode)) paths.emplace_back(places[from], places[to]);
  return paths;
}

} // namespace hanse::sim
