// A disk fails, or goes back to a backup.
#pragma once

#include "hanse/lab/plan/fault_type.hpp"

namespace hanse::sim {

/// The next commit of a node fails. The node stops, and starts again later.
struct disk_error_fault {
  std::uint32_t node = 0;
  time_ms down_ms = 0;

  static std::string_view name() { return "disk_error"; }
  action_keys keys() { return {{"node", &node}, {"down_ms", &down_ms}}; }

  static std::vector<action> draw(const occurrence& o) { return {{o.at, disk_error_fault{o.node, o.length}}}; }

  void perform(fault_runner& r, const action&) const {
    if (!r.stage.is_up(node)) return;
    r.stage.fail_commit(node, [&r, *this] {
      constexpr time_ms stop_after_ms = 50; // until then, the node must not act as if it had stored anything
      r.begin_outage(name(), node);
      r.after(stop_after_ms, r.unless_stopped(node, [&r, *this] { r.reboot(node, down_ms); }));
      r.at_heal(node, r.unless_stopped(node, [&r, *this] { r.reboot(node, 0); }));
    });
  }
};

/// A node is backed up, runs on, and restarts from that backup.
struct restore_fault {
  std::uint32_t node = 0;
  time_ms until_ms = 0;

  static std::string_view name() { return restore_name; }
  static fault_needs needs() { return {.simulator = true}; }
  action_keys keys() { return {{"node", &node}, {"until_ms", &until_ms}}; }

  static std::vector<action> draw(const occurrence& o) { return {{o.at, restore_fault{o.node, o.end()}}}; }

  /// A node has one backup at a time. An older one could be generations behind, which only an operator can overrule.
  /// A node that is down gets its backup, too, and starts from it whenever it starts.
  void perform(fault_runner& r, const action& a) const {
    if (r.latest_end(name(), node)) return;
    r.latest_end(name(), node) = r.end_of(a);
    r.until(a.length(), [&r, *this, put_back = r.stage.back_up(node)] {
      constexpr time_ms down_ms = 100;
      r.latest_end(name(), node).reset();
      if (r.stage.is_stopping(node)) return; // it still writes to its disk
      r.begin(name(), node);
      r.reboot(node, down_ms);
      put_back();
      r.after(down_ms, [&r, *this] { r.stage.note(name(), node, false); });
    });
  }
};

inline fault_file disk_faults() {
  return {.rules = {{.name = disk_error_fault::name(),
                     .description = "A commit fails: the node stops, and starts `length_ms` later.",
                     .draw = disk_error_fault::draw},
                    {.name = restore_fault::name(),
                     .description = "A node is backed up, runs on for `length_ms`, and restarts from that backup.",
                     .draw = restore_fault::draw,
                     .needs = restore_fault::needs()}},
          .actions = {{0, disk_error_fault{}}, {0, restore_fault{}}}};
}

} // namespace hanse::sim
