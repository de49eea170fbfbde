// The primitives of faults (../plan/stage.hpp) for real processes.
//
// A process takes time to end or to start, and the runner must not wait for that. So each node has a *lane* in which
// its jobs run one after the other, and the network has one, too.
#pragma once

#include "hanse/lab/cluster/cluster.hpp"
#include "hanse/lab/network/agenda.hpp"
#include "hanse/lab/platforms/processes.hpp"

namespace hanse::app {

/// Thread-safe. It lasts for the whole run, and owns the runner of faults.
class process_stage final : public sim::stage {
public:
  using job = std::function<expected<unit>(step_scope&)>;

  /// Runs a job within a time limit, and takes note of its error. It is called in any thread.
  using job_runner = std::function<void(const std::string& name, milliseconds timeout, const job&)>;

  process_stage(cluster& nodes, local_processes& processes) : cluster_(nodes), processes_(processes) {}
  ~process_stage() override { await_jobs(); }

  /// See scenario_work::direct.
  expected<unit> direct(std::uint32_t node, const fault_order& order, step_scope& scope);

  // --- for the schedule, whose jobs go to `attempt` ---

  void begin_schedule(job_runner attempt);
  time_ms schedule_ms() const { return now() - schedule_began_ms_; }
  void after(time_ms delay, callback action) override;
  steady_time next_due();
  void advance(const fault_order& order); ///< runs what is due, and then the order
  void await_jobs() const;
  std::size_t jobs_under_way() const noexcept { return jobs_; }

private:
  /// What the runner has last asked for.
  struct node_state {
    bool is_down = false, is_paused = false;
  };

  time_ms now() const override;
  bool offers(const sim::fault_needs& needs) const override;
  bool is_up(std::uint32_t node) const override;
  void crash(std::uint32_t node) override;
  void shut_down(std::uint32_t node) override;
  void start(std::uint32_t node) override;
  bool is_paused(std::uint32_t node) const override { return nodes_[node].is_paused; }
  void pause(std::uint32_t node, time_ms until) override;
  bool resume(std::uint32_t node) override;
  void set_clock(std::uint32_t node, std::int64_t ahead_ms) override;
  void fail_commit(std::uint32_t node, callback on_failure) override;
  void block(const sim::node_sides& sides, time_ms until, bool loses_messages) override;
  void hold_paths(std::vector<sim::blockage> partitions) override;
  void disturb(const sim::message_fault& fault, time_ms until) override;
  void note(std::string_view kind, std::uint32_t node, bool begins) override;
  void note(const sim::action& fault, bool begins) override;

  void enqueue(std::uint32_t lane, callback action); ///< the lane of the network is any_node
  void in_lane(std::uint32_t lane, std::string name, job work);
  expected<unit> update_paths();
  void beside(std::string name, milliseconds length, job work);
  expected<unit> keep_disturbing(const sim::message_fault& fault, steady_time end, step_scope& scope);

  cluster& cluster_;
  local_processes& processes_;
  const std::vector<std::string> names_ = sim::node_names(cluster_.plan().scenario);
  const steady_time begin_ = steady_now();
  std::atomic<time_ms> schedule_began_ms_ = 0;
  std::vector<sim::blockage> blocked_, held_; ///< these belong to the lane of the network
  std::mutex agenda_mutex_;
  sim::agenda agenda_; ///< guarded by agenda_mutex_
  std::atomic<std::size_t> jobs_ = 0;
  std::atomic<std::uint32_t> message_rules_ = 0;
  std::mutex mutex_; ///< guards the members below
  sim::fault_runner runner_{*this, names_.size()};
  job_runner attempt_;
  bool is_directed_ = false; ///< by a step
  std::vector<node_state> nodes_ = std::vector<node_state>(names_.size());
  std::map<std::uint32_t, std::shared_ptr<task>> lanes_; ///< the last job of each, which waits for the one before it
  std::list<task> others_;
};

} // namespace hanse::app
