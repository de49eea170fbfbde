// Judges the work of processes, with the checkers that a simulation uses.
#pragma once

#include "hanse/lab/checks/domain_invariants.hpp"
#include "hanse/lab/steps/steps.hpp"

namespace hanse::app {

/// Belongs to one run. Thread-safe.
class process_work {
public:
  explicit process_work(const scenario_file& plan);

  /// Makes a node write a register of the scenario's domain.
  step_result put(std::uint32_t node, std::uint64_t key, step_work& w);

  /// Waits until the messages have settled, and checks the invariants of messages, adverts and values.
  /// Precondition: all nodes run, and the members agree.
  step_result conclude(step_work& w);

private:
  expected<unit> check_values(step_work& w);

  std::mutex mutex_; ///< guards the members below
  sim::checker judge_;
  sim::domain_checker members_;
  std::uint64_t writes_ = 0;
};

} // namespace hanse::app
