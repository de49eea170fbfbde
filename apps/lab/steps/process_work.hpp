// Performs the work of processes, and judges it with the checkers that a simulation uses.
#pragma once

#include "hanse/lab/cluster/process_stage.hpp"
#include "hanse/lab/steps/steps.hpp"
#include "hanse/lab/work/work_runner.hpp"

namespace hanse::app {

/// Belongs to one run. Any step may call `direct` at any time.
class process_work final : public scenario_work {
public:
  process_work(cluster& nodes, local_processes& processes);

  expected<unit> direct(std::uint32_t node, const fault_order& order, step_scope& scope) override {
    return stage_.direct(node, order, scope);
  }
  step_result perform_schedule(step_scope& scope) override;

  /// Checks the invariants of messages, adverts and values. Precondition: the members agree.
  expected<sim::counts> conclude_work(step_scope& scope) override;

private:
  class member;
  class player;

  expected<unit> run_job(std::uint32_t node, const sim::crew::job& job, step_scope& scope);
  expected<unit> check_values(step_work& w);

  cluster& nodes_;
  const sim::departures departing_{nodes_.plan().actions};
  process_stage stage_;
  sim::checker judge_;
  sim::domain_checker members_;
  std::atomic<std::uint64_t> writes_ = 0;
};

} // namespace hanse::app
