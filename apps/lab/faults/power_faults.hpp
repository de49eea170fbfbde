// All nodes of a group lose their power together, and with it what they kept only in each other's memory.
#pragma once

#include "hanse/lab/faults/crash_faults.hpp"

namespace hanse::sim {

inline std::vector<action> draw_power_cut(const occurrence& o) {
  if (o.rule.from.starts_with(last_reporter_prefix)) return crash_fault::draw(o);
  std::vector<action> crashes;
  for (const auto node : nodes_of(o.in, o.rule.from)) crashes.emplace_back(o.at, crash_fault{node, o.length});
  return crashes;
}

inline fault_file power_faults() {
  return {.rules = {{.name = "power_cut",
                     .description = "All nodes of `from` crash together.",
                     .draw = draw_power_cut,
                     .counted_as = crash_fault::name(),
                     .needs = {.whole_nodes = false}}}};
}

} // namespace hanse::sim
