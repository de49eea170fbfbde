// The primitives of faults (../plan/stage.hpp) in a simulated world.
#pragma once

#include "hanse/lab/checks/trace.hpp"
#include "hanse/lab/faults/engine_faults.hpp"
#include "hanse/lab/world/disk.hpp"
#include "hanse/lab/world/wiring.hpp"

namespace hanse::sim {
class adversary;
} // namespace hanse::sim

namespace hanse::test {

class world;

/// How nodes that the caller owns are destroyed and started, by their index. The stage calls these in actions of
/// world::after, and when the faults heal. By default, it uses world::crash and world::restart.
struct node_switches {
  std::function<void(std::uint32_t node)> crash = {}; ///< its power is off already
  std::function<void(std::uint32_t node)> restart = {};
  std::function<void(std::uint32_t node)> shut_down = {}; ///< only for steps; it calls `has_shut_down` in the end
};

/// A world has at most one stage at a time.
class world_stage final : public sim::stage {
public:
  /// `names`: the world's names of the nodes that actions refer to by index.
  world_stage(world& w, std::vector<std::string> names, node_switches switches = {});
  ~world_stage() override;
  world_stage(const world_stage&) = delete;
  world_stage& operator=(const world_stage&) = delete;

  /// Starts `runner` on the world's events, and gives the schedule its adversary.
  void run(const sim::scenario& s, std::uint64_t seed, std::vector<sim::action> schedule, sim::performer perform);
  void stop(); ///< begins no more faults

  void has_shut_down(std::uint32_t node) { nodes_[node].is_stopping = false; }

  /// Returns how many more writes the programs of a node make before it crashes, or 0 if no such crash is planned.
  std::uint64_t writes_left(std::uint32_t node) const;

  /// Counts those writes. A millisecond after the last, the node crashes, so it sends what it was told before.
  void count_writes(std::uint32_t node, std::uint64_t writes);

  bool has_failed_disk(std::uint32_t node) const { return nodes_[node].has_failed_disk; } ///< so it is stopping

  /// Returns the faults that have taken effect. A fault of messages counts the payloads that it hit, and `failing`
  /// the requests.
  sim::counts happened() const;

  /// Returns the aims of the faults of messages and engines that have taken effect (sim::aim_name).
  std::set<std::string> hit_aims() const;

  /// Returns actions that repeat what the adversary has done.
  std::vector<sim::action> adversary_deeds() const;

  sim::fault_runner runner;

  /// Is told of each crash, pause, commit and disk_error at once, perhaps within an actor. `x` is as in a trace.
  std::function<void(sim::trace_kind what, std::uint32_t node, std::uint64_t x)> report = [](auto, auto, auto) {};

  /// These get the two kinds of `note`.
  std::function<void(std::string_view kind, std::uint32_t node, bool begins)> on_node_fault = [](auto, auto, auto) {};
  std::function<void(const sim::action& fault, bool begins)> on_fault = [](const auto&, bool) {};

  /// Is told when a node crashes after a commit is on its disk, and before the node has learnt that.
  std::function<void(std::uint32_t node)> on_unconfirmed_commit = [](auto) {};

  std::function<void(std::uint32_t node, sim::byzantine_behaviour)> make_liar = [](auto, auto) {};
  std::function<void(std::uint32_t node)> on_lost_disk = [](auto) {};
  std::function<bool(std::uint32_t node)> has_program = [](auto) { return false; };

  sim::range start_ms{0, 0};  ///< how long a node takes to start
  bool loses_messages = true; ///< a partition loses the unreliable messages of engines

private:
  struct node_state {
    bool is_destroyed = false, has_failed_disk = false, is_stopping = false;
  };
  struct planned_crash {
    sim::crash_point point;
    callback strike;
  };
  struct timed_blockage {
    sim::blockage what;
    time_ms until = 0;
  };

  time_ms now() const override;
  void after(time_ms delay, callback action) override;
  bool offers(const sim::fault_needs&) const override { return true; }
  bool is_up(std::uint32_t node) const override;
  void crash(std::uint32_t node) override;
  void shut_down(std::uint32_t node) override;
  void start(std::uint32_t node) override;
  bool is_paused(std::uint32_t node) const override;
  void pause(std::uint32_t node, time_ms until) override;
  bool resume(std::uint32_t node) override;
  void set_clock(std::uint32_t node, std::int64_t ahead_ms) override;
  void fail_commit(std::uint32_t node, callback on_failure) override { failures_[node] = std::move(on_failure); }
  void block(const sim::node_sides& sides, time_ms until, bool loses) override;
  void hold_paths(std::vector<sim::blockage> partitions) override;
  void disturb(const sim::message_fault& fault, time_ms until) override;
  void note(std::string_view kind, std::uint32_t node, bool begins) override { on_node_fault(kind, node, begins); }
  void note(const sim::action& fault, bool begins) override { on_fault(fault, begins); }
  void turn(std::uint32_t node, sim::byzantine_behaviour behaviour) override { make_liar(node, behaviour); }
  void intercept(const sim::action& a) override;
  void crash_at(std::uint32_t node, sim::crash_point point, time_ms within_ms, callback strike) override;
  bool runs_program(std::uint32_t node) const override { return has_program(node); }
  time_ms draw_start_ms() override;
  bool is_stopping(std::uint32_t node) const override { return nodes_[node].is_stopping; }
  bool hinder(const sim::engine_fault& fault, time_ms until) override;
  void set_drift(std::uint32_t node, std::int64_t permille) override;
  void sleep(time_ms duration) override;
  void unleash(const sim::action& a) override;
  void lose_disk(std::uint32_t node) override { on_lost_disk(node); }
  callback back_up(std::uint32_t node) override;
  void forget(std::uint32_t node) override;
  void calm_network() override;
  void calm(std::uint32_t node) override;

  void later(std::uint32_t node, time_ms delay, callback action); ///< unless the node stops before
  void destroy(std::uint32_t node);
  void crash_as_planned(std::uint32_t node);
  commit_fate commit(std::uint32_t node, std::size_t records);
  void block_again();
  void lose_messages();
  void update_engines(std::uint32_t node);
  void heal_engines(std::uint32_t node);

  world& world_;
  const std::vector<std::string> names_;
  node_switches switches_;
  std::vector<node_state> nodes_;
  std::vector<decltype(disk::on_commit)> earlier_on_commit_; ///< by node; they still decide if no fault does
  std::map<std::uint32_t, planned_crash> crashes_;           ///< these two wait for a commit of their node
  std::map<std::uint32_t, callback> failures_;
  std::map<std::uint32_t, std::vector<sim::engine_fault>> of_engines_; ///< their ends are in the world's time
  std::vector<timed_blockage> blocked_;                                ///< only if `loses_messages`
  std::vector<sim::blockage> held_;
  bool follows_events_ = false;
  std::unique_ptr<sim::adversary> adversary_; ///< null unless the schedule of `run` has one
  std::set<std::string> hit_engine_aims_;
};

} // namespace hanse::test
