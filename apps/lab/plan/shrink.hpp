// Shortens the schedule of a failing run: removes actions that the failure does not need. Implements ddmin from Zeller
// & Hildebrandt, "Simplifying and Isolating Failure-Inducing Input" (IEEE TSE 2002).
#pragma once

#include "hanse/lab/simulation.hpp"

namespace hanse::sim {

struct shrink_options {
  std::uint32_t runs_max = 400;    ///< maximum number of simulated runs
  std::function<bool()> stop = {}; ///< called before every run; true ends the search with the best result so far
};

struct shrunk {
  std::vector<action> schedule; ///< violates the same invariant
  run_result result;            ///< of that schedule
  std::uint32_t runs = 0;
};

/// Precondition: `run(s, seed, schedule)` violates an invariant.
shrunk shrink(const scenario& s, std::uint64_t seed, std::vector<action> schedule, const shrink_options& options = {});

/// Returns a part of `schedule` that still fails. Calls `fails` at most `runs_max` times: first without all actions of
/// one kind, then without those of one node, then without smaller and smaller parts. Precondition: fails(schedule).
std::vector<action> minimize(std::vector<action> schedule, std::uint32_t runs_max,
                             const std::function<bool(const std::vector<action>&)>& fails);

} // namespace hanse::sim
