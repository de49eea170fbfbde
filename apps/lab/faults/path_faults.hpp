// The faults that block paths between nodes.
#pragma once

#include "hanse/lab/plan/fault_type.hpp"
#include "hanse/lab/plan/partitions.hpp"

namespace hanse::sim {

/// One direction between two nodes stands still. What it holds back arrives afterwards.
struct clog_fault {
  std::uint32_t node = 0, to = 0;
  time_ms until_ms = 0;

  static std::string_view name() { return "clog"; }
  static fault_needs needs() { return {.whole_nodes = false, .network = true}; }
  action_keys keys() { return {{"node", &node}, {"to", &to}, {"until_ms", &until_ms}}; }
  fault_label label(const scenario& s) const {
    return {.detail = node_name(s, node) + " cannot reach " + node_name(s, to)};
  }

  static std::vector<action> draw(const occurrence& o) {
    auto others = nodes_of(o.in, o.rule.to);
    std::erase(others, o.node);
    if (others.empty()) return {};
    return {{o.at, clog_fault{o.node, others[o.random.below(others.size())], o.end()}}};
  }

  void perform(fault_runner& r, const action& a) const {
    r.count(name());
    r.stage.block({.groups = {{node}, {to}}, .one_way = true}, r.end_of(a), false);
    r.show(a, a.length());
  }
};

/// The sides cannot reach each other. The unreliable messages of engines between them are lost.
struct partition_fault {
  node_sides sides = {};
  time_ms until_ms = 0;

  static std::string_view name() { return "partition"; }
  static fault_needs needs() { return {.whole_nodes = false, .network = true}; }
  action_keys keys() {
    return {{"groups", &sides.groups},
            {"until_ms", &until_ms},
            {"one_way", &sides.one_way},
            {"reach", &sides.reach, key_use::optional}};
  }
  fault_label label(const scenario& s) const { return {.detail = sim::in_words(with_names(sides, node_names(s)))}; }
  std::string in_words(const scenario& s, time_ms) const {
    return label(s).detail + ", until_ms " + std::to_string(until_ms);
  }

  bool separates_any() const {
    return std::ranges::count_if(sides.groups, [](const auto& group) { return !group.empty(); }) >= 2;
  }

  std::string problem() const {
    std::set<std::uint32_t> seen;
    for (const auto& group : sides.groups)
      for (const auto node : group)
        if (!seen.insert(node).second) return R"(a node is in two of the "groups")";
    return separates_any() ? "" : R"(expected at least two "groups" of nodes)";
  }

  static std::vector<action> draw(const occurrence& o) {
    // A partition that follows an engine event is centred on the node that has reported the event.
    if (o.rule.mode < partition_mode::one && !o.rule.follows_events()) return cut_off_some(o);
    const partition_fault around{partition_around(o.node, o.in.node_count(), o.rule.mode, o.random), o.end()};
    return around.separates_any() ? std::vector<action>{{o.at, around}} : std::vector<action>{};
  }

  /// Cuts a random part of the rule's nodes, at most half of all nodes, off from the rest.
  static std::vector<action> cut_off_some(const occurrence& o) {
    constexpr time_ms flap_ms = 500; // a flapping partition is on for about this long, then off
    auto& random = o.random;
    const auto nodes = o.in.node_count();
    auto victims = nodes_of(o.in, o.rule.from);
    const auto count = 1 + random.below(std::clamp<std::uint64_t>(nodes / 2, 1, victims.size()));
    for (std::size_t i = 0; i < count; ++i) std::swap(victims[i], victims[i + random.below(victims.size() - i)]);
    victims.resize(count);
    std::ranges::sort(victims);
    auto sides = apart_from_rest(std::move(victims), nodes);
    sides.one_way = o.rule.mode == partition_mode::asymmetric;
    if (random.below(2) == 0 && sides.one_way) std::ranges::reverse(sides.groups); // the victims hear nobody
    if (nodes == 1) return {};
    if (o.rule.mode != partition_mode::flapping) return {{o.at, partition_fault{sides, o.end()}}};
    std::vector<action> flaps;
    for (auto t = o.at; t < o.end(); t += 2 * flap_ms) {
      const auto begin = t + random.below(flap_ms / 2); // drawn first: arguments have no order
      flaps.emplace_back(begin, partition_fault{sides, t + flap_ms + random.below(flap_ms / 2)});
    }
    return flaps;
  }

  void perform(fault_runner& r, const action& a) const {
    r.count(name());
    r.stage.block(sides, r.end_of(a), true);
    r.show(a, a.length());
  }
};

inline fault_file path_faults() {
  return {.rules = {{.name = clog_fault::name(),
                     .description = "One direction between two nodes stands still.",
                     .draw = clog_fault::draw,
                     .has_receivers = true,
                     .needs_length = true,
                     .needs = clog_fault::needs()},
                    {.name = partition_fault::name(),
                     .description = "A seeded part of the nodes is cut off.",
                     .draw = partition_fault::draw,
                     .needs_length = true,
                     .needs = partition_fault::needs()}},
          .actions = {{0, clog_fault{}}, {0, partition_fault{}}}};
}

} // namespace hanse::sim
