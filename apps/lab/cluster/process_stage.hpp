// The primitives of faults (../plan/stage.hpp) for real processes.
//
// A process takes time to end or to start, and the runner must not wait for that. So each node has a *lane* in which
// its jobs run one after the other, and the network has one, too.
#pragma once

#include "hanse/lab/cluster/cluster.hpp"
#include "hanse/lab/network/agenda.hpp"
#include "hanse/lab/plan/stage.hpp"
#include "hanse/lab/platforms/processes.hpp"

namespace hanse::app {

class process_stage final : public sim::stage {
public:
  using job = std::function<expected<unit>(step_scope&)>;

  /// Runs a job within a time limit, and takes note of its error. It is called in any thread.
  using job_runner = std::function<void(const std::string& name, milliseconds timeout, const job&)>;

  process_stage(cluster& nodes, local_processes& processes, job_runner attempt)
      : cluster_(nodes), processes_(processes), attempt_(std::move(attempt)) {}
  ~process_stage() override { await_jobs(); }

  time_ms now() const override;
  void after(time_ms delay, callback action) override; ///< thread-safe

  steady_time next_due();
  void run_due(); ///< what `after` has been given
  void await_jobs();
  std::size_t jobs_under_way() const noexcept { return jobs_; }

private:
  /// What the runner has last asked for.
  struct node_state {
    bool is_down = false, is_paused = false, has_failed = false;
  };

  bool offers(const sim::fault_needs& needs) const override;
  bool is_up(std::uint32_t node) const override { return !nodes_[node].is_down; }
  void crash(std::uint32_t node) override;
  void start(std::uint32_t node) override;
  bool is_paused(std::uint32_t node) const override { return nodes_[node].is_paused; }
  void pause(std::uint32_t node, time_ms until) override;
  bool resume(std::uint32_t node) override;
  void set_clock(std::uint32_t node, std::int64_t ahead_ms) override;
  void fail_commit(std::uint32_t node, callback on_failure) override;
  void block(const sim::node_sides& sides, time_ms until, bool loses_messages) override;
  void disturb(const sim::message_fault& fault, time_ms until) override;
  void note(std::string_view kind, std::uint32_t node, bool begins) override;
  void note(const sim::action& fault, bool begins) override;

  void in_lane(std::uint32_t lane, std::string name, job work); ///< the lane of the network is any_node
  void beside(std::string name, milliseconds length, job work);
  expected<unit> keep_disturbing(const sim::message_fault& fault, steady_time end, step_scope& scope);

  cluster& cluster_;
  local_processes& processes_;
  const job_runner attempt_;
  const std::vector<std::string> names_ = sim::node_names(cluster_.plan().scenario);
  const steady_time begin_ = steady_now();
  std::vector<node_state> nodes_ = std::vector<node_state>(names_.size());
  std::mutex agenda_mutex_;
  sim::agenda agenda_; ///< guarded by agenda_mutex_
  std::atomic<std::size_t> jobs_ = 0;
  std::atomic<std::uint32_t> message_rules_ = 0;
  std::map<std::uint32_t, std::shared_ptr<task>> lanes_; ///< the last job of each, which waits for the one before it
  std::list<task> others_;
};

} // namespace hanse::app
