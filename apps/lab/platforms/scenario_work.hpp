// Who performs the schedule of a scenario, and judges its work. A simulation does that within its nodes. For processes,
// ../steps/process_work.hpp does it from outside.
#pragma once

#include "hanse/domains/config/domain_advert.hpp"
#include "hanse/domains/config/psk.hpp"
#include "hanse/lab/files/scenario_file.hpp"
#include "hanse/lab/plan/work.hpp"
#include "hanse/lab/platforms/step_scope.hpp"

namespace hanse::app {

/// The domain that the work has made for itself. The references last as long as the run.
struct judged_domain {
  const key_pair& owner;
  const signed_domain_advert& advert;
  const psk_list &keys, &wrong_keys;
  std::vector<identity> topics; ///< in the order of the scenario
};

class scenario_work {
public:
  virtual ~scenario_work() = default;

  /// Performs the faults and the work, and returns when all faults have ended. `steps` are the pieces of work that
  /// `is_work_of_step` names, in their order. Errors: `bad_value` as soon as an invariant does not hold, `cancelled`,
  /// `timed_out`, and those of starting a node.
  virtual step_result perform_schedule(const std::vector<scenario_step>& steps, step_scope& scope) = 0;

  /// Waits until the work has settled, and returns what the invariants have judged. No more work may follow.
  /// Precondition: all nodes run. Errors: `bad_value`, `cancelled`, `timed_out`.
  virtual expected<sim::counts> conclude_work(step_scope& scope) = 0;

  // --- only for a scenario that `is_judged` ---

  /// Lets these members enter the scenario's domain now, and waits until they agree. Errors: `timed_out`, `cancelled`.
  virtual expected<judged_domain> open_domain(const std::vector<std::uint32_t>& /*members*/, step_scope&) {
    return error{errc::internal, "the work of this run has no domain of its own"};
  }

  /// Tells the invariants that a step is about to enter, leave, promote or expel in that domain.
  virtual void foresee(const sim::action&) {}

  // --- only for one that is not ---

  /// Makes a node write a register of the scenario's domain.
  virtual step_result put(const sim::put_work&, step_scope&) {
    return error{errc::internal, "the work of this run writes its registers itself"};
  }
};

} // namespace hanse::app
