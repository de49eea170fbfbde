// A node does nothing for a while, as under a debugger or in a long garbage collection.
#pragma once

#include "hanse/lab/plan/fault_type.hpp"

namespace hanse::sim {

struct pause_fault {
  std::uint32_t node = 0;
  time_ms until_ms = 0;

  static std::string_view name() { return "pause"; }
  static fault_needs needs() { return {.whole_nodes = false}; }
  action_keys keys() { return {{"node", &node}, {"until_ms", &until_ms}}; }

  static std::vector<action> draw(const occurrence& o) { return {{o.at, pause_fault{o.node, o.end()}}}; }

  void perform(fault_runner& r, const action& a) const {
    if (r.stage.is_up(node)) r.pause(node, a.length());
  }
};

inline fault_file pause_faults() {
  return {.rules = {{.name = pause_fault::name(),
                     .description = "A node does nothing for a while.",
                     .draw = pause_fault::draw,
                     .needs_length = true,
                     .needs = pause_fault::needs()}},
          .actions = {{0, pause_fault{}}}};
}

} // namespace hanse::sim
