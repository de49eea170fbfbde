// Finds what is remarkable in a run: which steps followed each other at a node, with which values, and under which
// fault. It knows nothing of the protocol. A search keeps the runs that show something new, and aims faults there.
#pragma once

#include "hanse/lab/record/run_journal.hpp"
#include "hanse/lab/search/coverage_point.hpp"

namespace hanse::sim {

/// Returns one seeded occurrence of each feature that a traced run had before `calm_from`.
std::vector<coverage_point> coverage_points_of(const app::run_history& run, const scenario& s, std::uint64_t seed);

} // namespace hanse::sim
