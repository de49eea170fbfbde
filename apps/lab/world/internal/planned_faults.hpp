// What a search and the calls of `run_with_random_faults` in one of its runs tell each other.
#pragma once

#include "hanse/lab/search/explorer.hpp"
#include "hanse/lab/world/world.hpp"

namespace hanse::test {

class planned_faults {
public:
  /// The search varies only the first call, because all later ones depend on it.
  struct first_call {
    sim::scenario scenario;
    sim::search_setup known;
    time_ms began_ms = 0;
    std::vector<sim::action> performed = {}; ///< with the faults that events have set off
  };

  // --- from the search ---

  std::optional<sim::fault_plan> varied = {};         ///< replaces the faults that the seed gives the first call
  std::vector<std::vector<sim::action>> scripts = {}; ///< for each call, single faults that replace its adversary

  // --- from the run ---

  std::vector<std::vector<sim::action>> deeds = {}; ///< for each call, those that could replace it
  std::optional<first_call> first = {};

  /// Performs the faults of one call of `run_with_random_faults`.
  static void run(world& w, sim::scenario s);

  /// Returns what the run has reached, from its picture. Precondition: `first`.
  sim::attempt_result result_of(std::uint64_t seed, const sim::run_picture& picture) const;
};

} // namespace hanse::test
