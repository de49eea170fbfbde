// Finds what is remarkable in a run: which steps followed each other at a node, with which values, and under which
// fault. It knows nothing of the protocol. A search keeps the runs that show something new, and aims faults there.
#pragma once

#include "hanse/lab/search/coverage_point.hpp"
#include "hanse/lab/search/trace_moment.hpp"

#include <deque>

namespace hanse::sim {

/// Returns one seeded occurrence of each feature that a traced run had before `calm_from`. Its schedule began at
/// `origin_us`.
std::vector<coverage_point> coverage_points_of(const std::deque<trace_moment>& moments, std::int64_t origin_us,
                                               const scenario& s, std::uint64_t seed);

} // namespace hanse::sim
