// A node loses its disk in a crash, and a new machine recovers it from its mirror.
#pragma once

#include "hanse/lab/faults/crash_faults.hpp"

namespace hanse::sim {

struct disk_loss_fault {
  std::uint32_t node = 0;
  time_ms down_ms = 0;
  crash_point point = {};

  static std::string_view name() { return "disk_loss"; }
  static fault_needs needs() { return {.simulator = true}; }
  static time_ms lingers_ms(const scenario& s) { return s.crash_within_ms; }
  std::string in_words(const scenario& s, time_ms) const { return crash_in_words(s, node, down_ms, point); }
  action_keys keys() {
    return {{"node", &node}, {"commits", &point.commits}, {"down_ms", &down_ms}, {"last_one_done", &point.is_written}};
  }

  static std::vector<action> draw(const occurrence& o) {
    return {{o.at, disk_loss_fault{o.node, o.length, crash_fault::draw_point(o)}}};
  }

  void perform(fault_runner& r, const action&) const {
    if (!r.stage.is_up(node)) return;
    r.stage.crash_at(node, point, r.crash_within_ms(), [&r, *this] {
      if (!r.stage.is_up(node)) return;
      for (const auto kind : {crash_fault::name(), name()}) r.begin_outage(kind, node);
      r.stage.lose_disk(node);
      r.reboot(node, down_ms);
    });
  }
};

inline fault_file disk_loss_faults() {
  return {.rules = {{.name = disk_loss_fault::name(),
                     .description = "A node dies with its disk, and is recovered from its mirror `length_ms` later.",
                     .draw = disk_loss_fault::draw,
                     .needs = disk_loss_fault::needs()}},
          .actions = {{0, disk_loss_fault{}}}};
}

} // namespace hanse::sim
