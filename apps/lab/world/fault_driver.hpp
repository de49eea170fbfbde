// Performs the faults of a schedule (hanse/lab/plan/plan.hpp) in a world, and ends them when their time is up.
#pragma once

#include "hanse/lab/checks/trace.hpp"
#include "hanse/lab/plan/counts.hpp"
#include "hanse/lab/plan/plan_runner.hpp"
#include "hanse/lab/world/disk.hpp"
#include "hanse/lab/world/wiring.hpp"

namespace hanse::sim {
class adversary;
} // namespace hanse::sim

namespace hanse::test {

class world;

/// How nodes that the caller owns are destroyed and started, by their index. The driver calls these in actions of
/// world::after, and in `heal`. By default, it uses world::crash and world::restart.
struct node_switches {
  std::function<void(std::uint32_t node)> crash = {}; ///< its power is off already
  std::function<void(std::uint32_t node)> restart = {};
};

/// Faults may overlap: a node stays down, paused or cut off until the last of them ends. A world has at most one driver
/// at a time.
class fault_driver {
public:
  /// `names`: the world's names of the nodes that actions refer to by index.
  fault_driver(world& w, std::vector<std::string> names, node_switches switches = {});
  ~fault_driver();
  fault_driver(const fault_driver&) = delete;
  fault_driver& operator=(const fault_driver&) = delete;

  /// Starts a runner on the world's time and events, until `heal`. `perform` decides what to `apply`.
  void run(const sim::scenario& s, std::uint64_t seed, std::vector<sim::action> schedule, sim::performer perform);
  bool is_running() const { return runner_ && !runner_->is_over(); }
  void stop(); ///< begins no more faults

  /// Begins a fault now. If it has an end, it lasts as long as it would from `a.at` on. Returns false for actions that
  /// need a workload: `send`, `byzantine` and those of domains.
  bool apply(const sim::action& a);

  /// Crashes a node now, and restarts it after `down_ms`. It does not count as a fault.
  void reboot(std::uint32_t node, time_ms down_ms);

  /// These are for faults that the caller ends itself, and that `heal` leaves alone. `block` replaces the paths of its
  /// last call. Those in `losing` also lose unreliable messages.
  void hold(std::uint32_t node, bool is_paused);
  void block(host_paths paths, host_paths losing);
  void forget(std::uint32_t node); ///< the caller ends the node, and with it the faults that wait for its commits

  /// Calls `shut_down`, which ends a node in good order and waits for its actors. So the node's engines recover first,
  /// and the node counts as down for the faults that begin meanwhile.
  void spare_during(std::uint32_t node, const std::function<void()>& shut_down);

  /// Returns how many more writes the programs of a node make before it crashes, or 0 if no such crash is planned.
  std::uint64_t writes_left(std::uint32_t node) const { return nodes_[node].crash ? nodes_[node].crash->z : 0; }

  /// Counts those writes. A millisecond after the last, the node crashes, so it sends what it was told before.
  void count_writes(std::uint32_t node, std::uint64_t writes);

  /// Ends all faults: nodes run, clocks are right, and messages pass.
  void heal();

  bool is_up(std::uint32_t node) const;
  bool has_failed_disk(std::uint32_t node) const { return nodes_[node].has_failed_disk; } ///< so it is stopping
  bool will_restart(std::uint32_t node) const { return nodes_[node].is_down; }

  /// Returns the faults that have taken effect. A fault of messages counts the payloads that it hit, and `failing`
  /// the requests.
  sim::counts happened() const;

  /// Returns the aims of the faults of messages and engines that have taken effect (sim::aim_name).
  std::set<std::string> hit_aims() const;

  /// Returns actions that repeat what the action `adversary` has done.
  std::vector<sim::action> adversary_deeds() const;

  /// Is told of each crash, pause, commit and disk_error at once, perhaps within an actor. `x` is as in a trace.
  std::function<void(sim::trace_kind what, std::uint32_t node, std::uint64_t x)> report = [](auto, auto, auto) {};

  /// Is told when a fault of one node begins or ends.
  std::function<void(sim::fault_kind what, std::uint32_t node, bool begins)> on_change = [](auto, auto, auto) {};

  /// Is told when a node crashes after a commit is on its disk, and before the node has learnt that.
  std::function<void(std::uint32_t node)> on_unconfirmed_commit = [](auto) {};

  /// Says whether a node runs a program, whose writes a crash can wait for.
  std::function<bool(std::uint32_t node)> has_program = [](auto) { return false; };

  sim::range start_ms{0, 0};  ///< a node stays down this much longer, as a process takes time to start
  bool loses_messages = true; ///< a partition loses the unreliable messages of engines

private:
  struct node_state {
    std::uint64_t stops = 0; ///< what was planned before the last stop is void
    bool is_down = false, is_destroyed = false;
    bool has_wrong_clock = false, has_failed_disk = false;
    bool is_held = false;
    time_ms paused_until = 0, down_until = 0;
    std::unique_ptr<sim::action> crash, disk_error; ///< these wait for a commit
    std::vector<sim::action> of_engines = {};       ///< faults whose `y` is their end in the world's time
  };

  void later(std::uint32_t node, time_ms delay, std::function<void()> action);
  void begin(sim::fault_kind kind, std::uint32_t node);
  void block_path(const std::string& from, const std::string& to, time_ms until, bool loses);
  void block_again();
  void lose_messages();
  void plan_crash(sim::action a);
  void drift(const sim::action& a, time_ms until);
  void back_up(std::uint32_t node, time_ms until);
  void restore_due(time_ms now);
  void pause(std::uint32_t node, time_ms until);
  void update_pause(std::uint32_t node);
  void hinder_engines(sim::action a, time_ms until);
  void update_engines(std::uint32_t node);
  void heal_engines(std::uint32_t node);
  void keep_down(std::uint32_t node, time_ms down_ms);
  void crash_as_planned(std::uint32_t node);
  commit_fate commit(std::uint32_t node, std::size_t records);
  void destroy(std::uint32_t node);
  void restart(std::uint32_t node);

  world& world_;
  const std::vector<std::string> names_;
  node_switches switches_;
  std::vector<node_state> nodes_;
  std::vector<decltype(disk::on_commit)> earlier_on_commit_; ///< by node; they still decide if no fault does
  std::set<std::uint32_t> spared_;
  std::map<std::uint32_t, time_ms> drifts_;                               ///< the end of each, by node
  std::multimap<time_ms, std::pair<std::uint32_t, node_backup>> backups_; ///< with their nodes, by the time of restore
  bool follows_events_ = false;
  std::set<std::pair<time_ms, time_ms>> partitions_; ///< by begin and end, because each blocks many paths
  struct blockage {
    time_ms until = 0, loses_until = 0;
  };
  std::map<host_paths::value_type, blockage> blocked_; ///< only if `loses_messages`
  host_paths held_paths_, held_losing_;
  time_ms crash_within_ms_ = sim::scenario{}.crash_within_ms;
  std::optional<sim::plan_runner> runner_;
  std::unique_ptr<sim::adversary> adversary_; ///< null unless the schedule of `run` has one
  sim::counts happened_;
  std::set<std::string> hit_engine_aims_;
  std::shared_ptr<void> is_alive_ = std::make_shared<unit>(); ///< for the actions that it has planned
};

} // namespace hanse::test
