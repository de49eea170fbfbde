// Coverage points, which tell a search what its runs have reached. coverage_points.hpp reads them from a run's record.
#pragma once

#include "hanse/lab/plan/plan.hpp"

namespace hanse::sim {

/// A moment at which a run had a feature. Its step is that a node sent or received a message, or reported an event.
struct coverage_point {
  std::uint64_t feature = 0; ///< the same in every run, and for all nodes of a group
  std::uint64_t step = 0;    ///< identifies the kind and name of the step, which many features share
  time_ms at = 0;            ///< in the time of the schedule
  std::uint32_t node = 0, peer = any_node;
  std::string handler = {}; ///< of the message that the node has sent, if the step is that
  std::uint64_t count = 0;  ///< how often the run had the feature
};

/// Returns the time from which the scenario's rule `asynchrony` bounds the delays, if it has one.
std::optional<time_ms> synchronous_from(const scenario& s);

/// Returns when the faults of a search end. A system needs calm time to show what it has lost.
time_ms calm_from(const scenario& s);

} // namespace hanse::sim
