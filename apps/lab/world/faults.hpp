// The faults of scenario files in a C++ test. docs/guide/testing.md explains it.
#pragma once

#include "hanse/lab/plan/scenario.hpp"
#include "hanse/lab/world/world.hpp"

namespace hanse::test {

/// Runs the world for this time with faults, as docs/reference/scenarios.md describes them. `from` and `to` name nodes,
/// and a rule with `on` needs `permille`. At the end, the network is healed and all nodes are up. The test fails if a
/// rule is wrong, or needs an event or a round that no engine has in any seed.
void run_with_faults(world& w, const std::vector<sim::fault_rule>& rules, time_ms duration);

/// The same with faults that the seed chooses, as `hanse sim search` does: an adversary, a storm, or a few at random
/// times. Some of them follow the events that the engines have reported so far, so let the engines work for a while
/// first. A search also varies the faults of a test's first call, from the rare states that its runs have reached.
void run_with_random_faults(world& w, time_ms duration);

} // namespace hanse::test
