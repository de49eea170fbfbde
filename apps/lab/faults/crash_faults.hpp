// A node dies, and starts again from what was durable.
#pragma once

#include "hanse/lab/plan/fault_type.hpp"

#include <format>

namespace hanse::sim {

inline constexpr time_ms write_within_ms = 500; ///< a crash waits at most this long for the writes of a program

/// Describes a crash. It avoids the word "commit", because many protocols have commits of their own.
inline std::string crash_in_words(const scenario& s, std::uint32_t node, time_ms down_ms, const crash_point& point) {
  auto words = std::format("{}, down_ms {}", node_name(s, node), down_ms);
  if (point.writes > 0) return words + std::format(", after {} writes of its program", point.writes);
  if (point.commits > 0) words += std::format(", after {} writes to its disk", point.commits);
  return point.is_written ? words + ", during a write that reaches the disk" : words;
}

struct crash_fault {
  std::uint32_t node = 0;
  time_ms down_ms = 0;
  crash_point point = {};

  static std::string_view name() { return "crash"; }
  fault_needs needs() const { return {.whole_nodes = false, .simulator = point.writes > 0}; }
  time_ms lingers_ms(const scenario& s) const { return point.writes > 0 ? write_within_ms : s.crash_within_ms; }
  std::string in_words(const scenario& s, time_ms) const { return crash_in_words(s, node, down_ms, point); }
  action_keys keys() {
    return {{"node", &node},
            {"commits", &point.commits},
            {"down_ms", &down_ms},
            {"writes", &point.writes, key_use::optional},
            {"last_one_done", &point.is_written}};
  }

  static crash_point draw_point(const occurrence& o) {
    constexpr std::uint64_t next_commits = 4; // it happens at one of these
    if (o.rule.follows_events()) return {};
    return {o.random.below(next_commits), o.random.below(2) == 0};
  }

  static std::vector<action> draw(const occurrence& o) {
    return {{o.at, crash_fault{o.node, o.length, draw_point(o)}}};
  }

  static std::vector<action> draw_in_handler(const occurrence& o) {
    constexpr std::uint64_t doublings = 5; // it follows one of the next 4 to 64 writes
    const auto writes = 1 + o.random.below(std::uint64_t{4} << o.random.below(doublings));
    return {{o.at, crash_fault{o.node, o.length, {.writes = writes}}}};
  }

  void perform(fault_runner& r, const action&) const {
    auto reachable = point;
    if (!r.stage.runs_program(node)) reachable.writes = 0;
    const auto within_ms = reachable.writes > 0 ? write_within_ms : r.crash_within_ms();
    if (!r.stage.is_up(node)) return within_ms == 0 ? r.keep_down(node, down_ms) : void();
    r.stage.crash_at(node, reachable, within_ms, [&r, *this] {
      if (!r.stage.is_up(node)) return;
      r.begin_outage(name(), node);
      r.reboot(node, down_ms);
    });
  }
};

inline fault_file crash_faults() {
  return {.rules = {{.name = crash_fault::name(),
                     .description = "A node dies, and starts `length_ms` later from what was durable.",
                     .draw = crash_fault::draw,
                     .needs = {.whole_nodes = false}},
                    {.name = crash_in_handler_name,
                     .description = "A node dies right after its program has written to a file or sent a message.",
                     .draw = crash_fault::draw_in_handler,
                     .counted_as = crash_fault::name(),
                     .needs = {.simulator = true}}},
          .actions = {{0, crash_fault{}}}};
}

} // namespace hanse::sim
