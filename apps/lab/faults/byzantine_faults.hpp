// Nodes that attack Hanse's own protocols. ../workload/liar.cpp has what they do.
#pragma once

#include "hanse/lab/plan/fault_type.hpp"

namespace hanse::sim {

struct liar_fault {
  std::uint32_t node = 0;
  byzantine_behaviour behaviour{};

  static std::string_view name() { return "byzantine"; }
  action_keys keys() { return {{"node", &node}, {"behaviour", &behaviour}}; }

  static std::vector<action> draw(const occurrence& o) {
    auto honest = nodes_of(o.in, o.rule.from);
    if (o.in.domain) std::erase(honest, domain_nodes(o.in).front()); // this introducer lets others in
    std::vector<action> liars;
    while (liars.size() < o.rule.count && !honest.empty()) {
      const auto node = honest[o.random.below(honest.size())];
      std::erase(honest, node);
      liars.emplace_back(0, liar_fault{node, o.rule.behaviour});
    }
    return liars;
  }

  void perform(fault_runner& r, const action& a) const {
    r.stage.turn(node, behaviour);
    r.show(a, fault_runner::until_healed);
  }
};

inline fault_file byzantine_faults() {
  return {.rules = {{.name = liar_fault::name(),
                     .description = "`count` nodes misbehave from the start, as `behaviour` says.",
                     .draw = liar_fault::draw,
                     .timing = fault_timing::always}},
          .actions = {{0, liar_fault{}}}};
}

} // namespace hanse::sim
