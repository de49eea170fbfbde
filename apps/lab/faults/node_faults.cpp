// The faults of one node.
#include "hanse/lab/plan/fault_type.hpp"

namespace hanse::sim {
namespace {

constexpr std::uint64_t commits_before_crash = 4; ///< a crash happens at one of this many next commits
constexpr std::uint64_t write_doublings = 5;      ///< a crash follows one of the next 4 to 64 writes

std::vector<action> draw_crash(const occurrence& o) {
  if (o.rule.follows_events()) return {{.at = o.at, .what = action_kind::crash, .a = o.node, .y = o.length}};
  const auto commits = o.random.below(commits_before_crash);
  const bool is_last_done = o.random.below(2) == 0;
  return {{.at = o.at, .what = action_kind::crash, .a = o.node, .x = commits, .y = o.length, .flag = is_last_done}};
}

std::vector<action> draw_crash_in_handler(const occurrence& o) {
  const auto writes = 1 + o.random.below(std::uint64_t{4} << o.random.below(write_doublings));
  return {{.at = o.at, .what = action_kind::crash, .a = o.node, .y = o.length, .z = writes}};
}

/// Each node gets a rate of its own. Half of them have the greatest error.
std::vector<action> draw_clock_drift(const occurrence& o) {
  std::vector<action> all;
  for (const auto node : nodes_of(o.in, o.rule.from)) {
    if (o.rule.permille == 0 || o.length == 0) break;
    action drift{.at = o.at, .what = action_kind::clock_drift, .a = node, .x = o.rule.permille, .y = o.end()};
    if (o.random.below(2) == 0) drift.x = 1 + o.random.below(drift.x);
    drift.flag = o.random.below(2) == 0;
    all.push_back(drift);
  }
  return all;
}

std::vector<action> draw_pause(const occurrence& o) {
  return {{.at = o.at, .what = action_kind::pause, .a = o.node, .y = o.end()}};
}

std::vector<action> draw_clock_jump(const occurrence& o) {
  const auto by_ms = std::min(o.length, clock_jump_max_ms);
  return {{.at = o.at, .what = action_kind::clock_jump, .a = o.node, .x = by_ms, .flag = o.random.below(2) != 0}};
}

std::vector<action> draw_disk_error(const occurrence& o) {
  return {{.at = o.at, .what = action_kind::disk_error, .a = o.node, .y = o.length}};
}

std::vector<action> draw_restore(const occurrence& o) {
  return {{.at = o.at, .what = action_kind::restore, .a = o.node, .y = o.end()}};
}

} // namespace

fault_types node_faults() {
  return {
      {.name = "crash",
       .description = "A node dies, and starts `length_ms` later from what was durable.",
       .draw = draw_crash},
      {.name = crash_in_handler_name,
       .description = "A node dies right after its program has written to a file or sent a message.",
       .draw = draw_crash_in_handler,
       .counted_as = "crash"},
      {.name = clock_drift_name,
       .description = "The clocks of each node run fast or slow, by up to `permille`.",
       .draw = draw_clock_drift,
       .timing = fault_timing::period},
      {.name = "pause", .description = "A node does nothing for a while.", .draw = draw_pause, .needs_length = true},
      {.name = "clock_jump",
       .description = "A node restarts with a clock that is wrong by `length_ms`.",
       .draw = draw_clock_jump,
       .needs_length = true},
      {.name = "disk_error",
       .description = "A commit fails: the node stops, and starts `length_ms` later.",
       .draw = draw_disk_error},
      {.name = restore_name,
       .description = "A node is backed up, runs on for `length_ms`, and restarts from that backup.",
       .draw = draw_restore}};
}

} // namespace hanse::sim
