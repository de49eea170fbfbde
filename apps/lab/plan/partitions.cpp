#include "hanse/lab/plan/partitions.hpp"

#include <algorithm>

namespace hanse::sim {

node_sides apart_from_rest(std::vector<std::uint32_t> some, std::uint32_t nodes) {
  std::vector<std::uint32_t> rest;
  for (std::uint32_t node = 0; node < nodes; ++node)
    if (!std::ranges::binary_search(some, node)) rest.push_back(node);
  return {{std::move(some), std::move(rest)}};
}

node_sides partition_around(std::uint32_t subject, std::uint32_t nodes, partition_mode mode, random_source& random) {
  std::vector<std::uint32_t> order{subject};
  for (std::uint32_t node = 0; node < nodes; ++node)
    if (node != subject) order.push_back(node);
  for (std::uint32_t i = 1; i < nodes; ++i) std::swap(order[i], order[i + random.below(nodes - i)]);

  node_sides sides{.one_way = mode == partition_mode::asymmetric};
  if (mode == partition_mode::ring) {
    for (const auto node : order) sides.groups.push_back({node});
    sides.reach = (nodes / 2 + 1) / 2; // with these neighbours, a node has the smallest possible majority
    return sides;
  }
  const bool has_bridge = mode == partition_mode::bridge;
  const auto middle = order.begin() + (mode == partition_mode::majority ? std::max(1U, (nodes - 1) / 2)
                                       : has_bridge                     ? (nodes + 1) / 2
                                                                        : 1);
  sides.groups.emplace_back(order.begin() + (has_bridge ? 1 : 0), middle);
  sides.groups.emplace_back(middle, order.end());
  for (auto& group : sides.groups) std::ranges::sort(group);
  return sides;
}

} // namespace hanse::sim
