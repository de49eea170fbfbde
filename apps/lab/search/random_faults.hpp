// Chooses the faults of a search. It knows only which events the engines report, and how often.
#pragma once

#include "hanse/lab/plan/counts.hpp"
#include "hanse/lab/plan/plan.hpp"

namespace hanse::sim {

/// Faults at known times, and the rules for those that depend on the events of engines.
struct fault_plan {
  std::vector<action> schedule; ///< ascending by time
  std::vector<fault_rule> event_rules;
};

/// Returns what the rules of `s` and the seed decide.
fault_plan plan_faults(const scenario& s, std::uint64_t seed);

/// Returns the same, with more faults. `events` counts what the engines have reported in a run without faults.
///
/// Each seed has only a few kinds of faults, and one scale for their lengths. A mixture of all kinds would keep the
/// system from getting anywhere (Groce and others, "Swarm Testing", ISSTA 2012).
fault_plan plan_random_faults(scenario s, std::uint64_t seed, const counts& events);

} // namespace hanse::sim
