// Owns the runners of faults and of work for one run, and judges the work. A simulation does that within its nodes. For
// processes, ../steps/process_work.hpp does it from outside.
#pragma once

#include "hanse/domains/config/domain_advert.hpp"
#include "hanse/domains/config/psk.hpp"
#include "hanse/lab/files/scenario_file.hpp"
#include "hanse/lab/plan/fault_runner.hpp"
#include "hanse/lab/platforms/step_scope.hpp"

namespace hanse::app {

/// The domain that the work has made for itself. The references last as long as the run.
struct judged_domain {
  sim::work_runner& runner;
  const key_pair& owner;
  const signed_domain_advert& advert;
  const psk_list &keys, &wrong_keys;
  std::vector<identity> topics; ///< in the order of the scenario
};

using fault_order = std::function<void(sim::fault_runner&)>;

class scenario_work {
public:
  virtual ~scenario_work() = default;

  /// Lets a step use the runner of faults, and waits until `node` has done what the runner has told it so far. any_node
  /// stands for the network. Errors: those of ending and starting a node.
  virtual expected<unit> direct(std::uint32_t node, const fault_order& order, step_scope& scope) = 0;

  /// Performs the faults and the work, and returns when all faults have ended. Errors: `bad_value` as soon as an
  /// invariant does not hold, `cancelled`, `timed_out`, and those of starting a node.
  virtual step_result perform_schedule(step_scope& scope) = 0;

  /// Waits until the work has settled, and returns what the invariants have judged. No more work may follow.
  /// Precondition: all nodes run. Errors: `bad_value`, `cancelled`, `timed_out`.
  virtual expected<sim::counts> conclude_work(step_scope& scope) = 0;

  /// Lets these members enter the scenario's domain now, and waits until the members agree.
  /// Precondition: `is_judged` is true for the scenario. Errors: `timed_out`, `cancelled`.
  virtual expected<judged_domain> open_domain(const std::vector<std::uint32_t>& /*members*/, step_scope&) {
    return error{errc::internal, "the work of this run has no domain of its own"};
  }
};

} // namespace hanse::app
