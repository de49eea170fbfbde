// Explains a history that is not linearizable by the few answers that contradict each other.
#pragma once

#include "hanse/lab/checks/linearizability.hpp"

namespace hanse::sim {

/// Returns the indices of answered calls that are not linearizable even if all other calls have an unknown outcome,
/// in the order of their sending. The effort is bounded, so a hard history may leave more of them than it needs.
/// Precondition: check_linearizable has named `culprit`.
std::vector<std::size_t> contradicting_calls(const call_history& history, const object_model& model,
                                             std::size_t culprit);

} // namespace hanse::sim
