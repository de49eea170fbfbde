// A run that fails, and how to make it smaller: fewer and shorter faults, less time, less load and fewer nodes.
#pragma once

#include "hanse/cli/sim/trial_runs.hpp"

namespace hanse::app {

/// Returns `document` with exactly the seed and the faults of `a`. `s` names the nodes. Every run of a search has this
/// form, so the file of a failure repeats it.
nlohmann::json with_attempt(nlohmann::json document, const sim::scenario& s, const sim::attempt& a);

struct failing_run {
  nlohmann::json document; ///< the scenario, without what `attempt` says
  sim::attempt attempt;
  trial outcome;
};

/// Makes `failure` smaller for as long as it fails in the same place. The result does not depend on how many
/// runs go side by side. `s` is the scenario before any change. Returns the number of different runs that it took.
/// It gives up on a hang after twenty seconds.
std::size_t shrink(failing_run& failure, const sim::scenario& s, trial_runs& runs);

} // namespace hanse::app
