// Clocks that jump, drift, or pass over the sleep of their machine.
#pragma once

#include "hanse/lab/plan/fault_type.hpp"

namespace hanse::sim {

inline constexpr time_ms clock_jump_max_ms = 3600 * 1000;
inline constexpr std::uint64_t drift_max_permille = 500;

/// A node restarts with a wrong clock, and again with the right one when the faults end.
struct clock_jump_fault {
  std::uint32_t node = 0;
  time_ms by_ms = 0;
  bool is_behind = false;

  static std::string_view name() { return "clock_jump"; }
  static fault_needs needs() { return {.whole_nodes = false}; }
  action_keys keys() { return {{"node", &node}, {"by_ms", &by_ms}, {"behind", &is_behind}}; }

  static std::vector<action> draw(const occurrence& o) {
    return {{o.at, clock_jump_fault{o.node, std::min(o.length, clock_jump_max_ms), o.random.below(2) != 0}}};
  }

  void perform(fault_runner& r, const action&) const {
    constexpr time_ms down_ms = 100; // the clock jumps while the node is down
    r.begin(name(), node);
    r.stage.set_clock(node, (is_behind ? -1 : 1) * static_cast<std::int64_t>(by_ms));
    r.reboot(node, down_ms);
    r.at_heal(node, [&r, *this] {
      r.stage.set_clock(node, 0);
      r.stage.note(name(), node, false);
      r.reboot(node, 0);
    });
  }
};

/// The clocks of a node gain or lose so many thousandths.
struct drift_fault {
  std::uint32_t node = 0;
  std::uint64_t permille = 0;
  time_ms until_ms = 0;
  bool is_slow = false;

  static std::string_view name() { return clock_drift_name; }
  static fault_needs needs() { return {.whole_nodes = false, .simulator = true}; }
  action_keys keys() {
    return {{"node", &node},
            {"permille", &permille, key_use::usual, drift_max_permille},
            {"until_ms", &until_ms},
            {"slow", &is_slow}};
  }

  /// Each node gets a rate of its own. Half of them have the greatest error.
  static std::vector<action> draw(const occurrence& o) {
    if (o.rule.permille == 0 || o.length == 0) return {};
    std::vector<action> all;
    for (const auto node : nodes_of(o.in, o.rule.from)) {
      const std::uint64_t permille = o.random.below(2) == 0 ? 1 + o.random.below(o.rule.permille) : o.rule.permille;
      all.emplace_back(o.at, drift_fault{node, permille, o.end(), o.random.below(2) == 0});
    }
    return all;
  }

  void perform(fault_runner& r, const action& a) const {
    r.count(name());
    r.stage.set_drift(node, (is_slow ? -1 : 1) * static_cast<std::int64_t>(std::min(permille, drift_max_permille)));
    r.latest_end(name(), node) = r.end_of(a);
    r.until(a.length(), [&r, *this, end = r.end_of(a)] {
      if (r.latest_end(name(), node) == end) r.stage.set_drift(node, 0); // otherwise, a later drift has replaced it
    });
    r.show(a, a.length());
  }
};

/// The machine of all nodes sleeps. Their clocks jump ahead, while the timers of their actors stand still.
struct sleep_fault {
  std::uint32_t node = 0; ///< has no effect, but saved schedules name one
  time_ms by_ms = 0;

  static std::string_view name() { return "sleep"; }
  static fault_needs needs() { return {.simulator = true}; }
  action_keys keys() { return {{"node", &node}, {"by_ms", &by_ms}}; }

  static std::vector<action> draw(const occurrence& o) { return {{o.at, sleep_fault{o.node, o.length}}}; }

  void perform(fault_runner& r, const action&) const {
    r.count(name());
    r.stage.sleep(std::min(by_ms, sleep_max_ms));
  }
};

inline fault_file clock_faults() {
  return {.rules = {{.name = clock_jump_fault::name(),
                     .description = "A node restarts with a clock that is wrong by `length_ms`.",
                     .draw = clock_jump_fault::draw,
                     .needs_length = true,
                     .needs = clock_jump_fault::needs()},
                    {.name = drift_fault::name(),
                     .description = "The clocks of each node run fast or slow, by up to `permille`.",
                     .draw = drift_fault::draw,
                     .timing = fault_timing::period,
                     .needs = drift_fault::needs()},
                    {.name = sleep_fault::name(),
                     .description = "The machine of all nodes sleeps for `length_ms`, which takes no time in the run.",
                     .draw = sleep_fault::draw,
                     .needs_length = true,
                     .needs = sleep_fault::needs()}},
          .actions = {{0, clock_jump_fault{}}, {0, drift_fault{}}, {0, sleep_fault{}}}};
}

} // namespace hanse::sim
