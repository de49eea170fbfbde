// Performs the faults of a schedule (hanse/lab/plan/plan.hpp) in a world, and ends them when their time is up.
#pragma once

#include "hanse/lab/checks/counts.hpp"
#include "hanse/lab/checks/trace.hpp"
#include "hanse/lab/plan/plan.hpp"
#include "hanse/lab/world/disk.hpp"

namespace hanse::test {

class world;

/// How nodes that the caller owns are destroyed and started, by their index. The driver calls these in actions of
/// world::after, and in `heal`. By default, it uses world::crash and world::restart.
struct node_switches {
  std::function<void(std::uint32_t node)> crash = {}; ///< its power is off already
  std::function<void(std::uint32_t node)> restart = {};
};

/// A world has at most one driver at a time.
class fault_driver {
public:
  /// `names`: the world's names of the nodes that actions refer to by index.
  fault_driver(world& w, std::vector<std::string> names, node_switches switches = {});
  ~fault_driver();
  fault_driver(const fault_driver&) = delete;
  fault_driver& operator=(const fault_driver&) = delete;

  /// Begins a fault now. If it has an end, it lasts as long as it would from `a.at` on. Returns false for actions that
  /// need a workload: `send`, `byzantine` and those of domains.
  bool apply(const sim::action& a);

  /// Crashes a node now, and restarts it after `down_ms`. It does not count as a fault.
  void reboot(std::uint32_t node, time_ms down_ms);

  /// Ends all faults: nodes run, clocks are right, and messages pass.
  void heal();

  bool is_up(std::uint32_t node) const;

  /// Returns the faults that have taken effect. A fault of messages counts the payloads that it hit.
  sim::counts happened() const;

  /// Is told of each crash, pause, commit and disk_error at once, perhaps within an actor. `x` is as in a trace.
  std::function<void(sim::trace_kind what, std::uint32_t node, std::uint64_t x)> report = [](auto, auto, auto) {};

private:
  struct node_state {
    std::uint64_t stops = 0; ///< what was planned before the last stop is void
    bool is_down = false, is_destroyed = false;
    bool has_wrong_clock = false, has_failed_disk = false;
    time_ms paused_until = 0;
    std::optional<sim::action> crash, disk_error; ///< these wait for a commit
  };

  void later(std::uint32_t node, time_ms delay, std::function<void()> action);
  void count(sim::fault_kind kind) { ++happened_[std::string{to_string(kind)}]; }
  void pause(std::uint32_t node, time_ms until);
  void crash_as_planned(std::uint32_t node);
  commit_fate commit(std::uint32_t node, std::size_t records);
  void destroy(std::uint32_t node);
  void restart(std::uint32_t node);

  world& world_;
  const std::vector<std::string> names_;
  node_switches switches_;
  std::vector<node_state> nodes_;
  std::set<std::pair<time_ms, time_ms>> partitions_; ///< by begin and end, because each blocks many paths
  sim::counts happened_;
  std::shared_ptr<void> is_alive_ = std::make_shared<unit>(); ///< for the actions that it has planned
};

} // namespace hanse::test
