// Shortens the schedule of a failing run: removes actions that the failure does not need. Implements ddmin from Zeller
// & Hildebrandt, "Simplifying and Isolating Failure-Inducing Input" (IEEE TSE 2002).
#pragma once

#include "hanse/lab/plan/plan.hpp"

namespace hanse::sim {

/// The numbers of some parts of a run, ascending.
using part_numbers = std::vector<std::size_t>;

/// How the shrinker tries candidates.
template <class Candidate>
struct shrink_trials {
  /// Gets up to `at_once` candidates, which it may run side by side. Returns the index of the first that still fails.
  std::function<std::optional<std::size_t>(const std::vector<Candidate>&)> first_failing;
  std::size_t runs_left = 400;
  std::size_t at_once = 1;
};

/// Leaving out one part may make another one needless, and may hide the failure by chance. So a caller that changes
/// the run in other ways can make the coarse pass before those changes, and the fine passes after them.
enum class shrink_passes : std::uint8_t {
  coarse, ///< tries the guesses, and each length of ranges once
  fine,   ///< go on until no single part can be left out
  all,
};

/// Returns those of `count` parts that a failure needs. Tries it without each of `guesses` first, and then without
/// smaller and smaller ranges. Tries no candidate twice. Precondition: it fails with all parts.
part_numbers needed_parts(std::size_t count, const std::vector<part_numbers>& guesses,
                          shrink_trials<part_numbers>& trials, shrink_passes passes = shrink_passes::all);

/// Returns a part of `schedule` that still fails. Leaves out all actions of one kind, those of one node, single ones,
/// and then single nodes of partitions. Precondition: the schedule fails.
std::vector<action> minimize(std::vector<action> schedule, shrink_trials<std::vector<action>> trials,
                             shrink_passes passes = shrink_passes::all);

} // namespace hanse::sim
