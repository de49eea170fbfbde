// The faults that block paths between nodes.
#include "hanse/lab/plan/fault_type.hpp"
#include "hanse/lab/plan/partitions.hpp"

namespace hanse::sim {
namespace {

constexpr time_ms flap_ms = 500; ///< a flapping partition is on for about this long, then off

std::vector<action> draw_clog(const occurrence& o) {
  auto others = nodes_of(o.in, o.rule.to);
  std::erase(others, o.node);
  if (others.empty()) return {};
  const auto other = others[o.random.below(others.size())];
  return {{.at = o.at, .what = action_kind::clog, .a = o.node, .b = other, .y = o.end()}};
}

/// Cuts a random part of the rule's nodes, at most half of all nodes, off from the rest.
std::vector<action> cut_off_some(const occurrence& o) {
  auto& random = o.random;
  const auto nodes = o.in.node_count();
  auto victims = nodes_of(o.in, o.rule.from);
  const auto count = 1 + random.below(std::clamp<std::uint64_t>(nodes / 2, 1, victims.size()));
  for (std::size_t i = 0; i < count; ++i) std::swap(victims[i], victims[i + random.below(victims.size() - i)]);
  victims.resize(count);
  std::ranges::sort(victims);
  const bool one_way = o.rule.mode == partition_mode::asymmetric, inward = random.below(2) == 0;
  std::vector<action> blocks;
  const auto block = [&](time_ms begin, time_ms end) {
    for (const auto victim : victims)
      for (std::uint32_t other = 0; other < nodes; ++other) {
        if (std::ranges::binary_search(victims, other)) continue;
        const auto [a, b] = inward ? std::pair{other, victim} : std::pair{victim, other};
        blocks.push_back({.at = begin, .what = action_kind::block, .a = a, .b = b, .y = end, .flag = one_way});
      }
  };
  const bool flaps = o.rule.mode == partition_mode::flapping;
  if (!flaps) block(o.at, o.end());
  for (auto t = o.at; flaps && t < o.end(); t += 2 * flap_ms) {
    const auto begin = t + random.below(flap_ms / 2); // drawn first: arguments have no order
    block(begin, t + flap_ms + random.below(flap_ms / 2));
  }
  return blocks;
}

std::vector<action> draw_partition(const occurrence& o) {
  // A partition that follows an engine event is centred on the node that has reported the event.
  if (o.rule.mode < partition_mode::one && !o.rule.follows_events()) return cut_off_some(o);
  const bool one_way = o.rule.mode == partition_mode::asymmetric;
  std::vector<action> blocks;
  for (const auto& [from, to] : partition_around(o.node, o.in.node_count(), o.rule.mode, o.random))
    if (one_way || from < to)
      blocks.push_back({.at = o.at, .what = action_kind::block, .a = from, .b = to, .y = o.end(), .flag = one_way});
  return blocks;
}

} // namespace

fault_types path_faults() {
  return {{.name = "clog",
           .description = "One direction between two nodes stands still.",
           .draw = draw_clog,
           .has_receivers = true,
           .needs_length = true},
          {.name = "partition",
           .description = "A seeded part of the nodes is cut off.",
           .draw = draw_partition,
           .needs_length = true}};
}

} // namespace hanse::sim
