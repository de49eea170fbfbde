// Performs the work of processes, and judges it with the checkers that a simulation uses.
#pragma once

#include "hanse/lab/checks/domain_invariants.hpp"
#include "hanse/lab/platforms/processes.hpp"
#include "hanse/lab/steps/steps.hpp"

namespace hanse::app {

/// Belongs to one run. Thread-safe.
class process_work final : public scenario_work {
public:
  process_work(cluster& nodes, local_processes& processes);

  step_result perform_schedule(const std::vector<scenario_step>& steps, step_scope& scope) override;
  step_result put(const sim::put_work& work, step_scope& scope) override;

  /// Checks the invariants of messages, adverts and values. Precondition: the members agree.
  expected<sim::counts> conclude_work(step_scope& scope) override;

private:
  expected<unit> check_values(step_work& w);

  cluster& nodes_;
  local_processes& processes_;
  std::mutex mutex_; ///< guards the members below
  sim::checker judge_;
  sim::domain_checker members_;
  std::uint64_t writes_ = 0;
};

} // namespace hanse::app
