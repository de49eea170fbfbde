// The one order in which a node tries the candidates for a message, whether its destination is an engine, a group or a
// domain. A pure function of the facts in each candidate's report. Not installed.
//
// Candidates are compared by the first of these criteria in which they differ:
//
//   1. whether they can take the message: an engine for the protocol, no refusal just now, a node that can be dialled
//   2. whether they answer: in a domain, a version as new as the message's; then not paused after failures, not stalled
//   3. on this node, then connected
//   4. higher trust
//   5. no bad reputation, in steps of 100
//   6. not much slower than the quickest of those that are equal so far
//   7. in a group, the shorter round trip and the lower loss
//   8. fewer open calls, then the one that has waited longest for its turn
//
// A good reputation earns nothing. It grows with each answer, so the member that happened to get the first hundred
// calls would keep them all. A domain leaves out 7, because its members are to share the load.
//
// A message with a routing key is ranked by 1, 4 and the key alone. All callers must agree on its member, although each
// has its own links and measurements.
#pragma once

#include "hanse/protocols/routing/routing.hpp"

namespace hanse::internal {

/// A member counts as slow if it takes this many times as long as the quickest, and the margin more. Smaller:
/// noise takes members out of their turn. Larger: slow members add to the callers' waits.
inline constexpr std::uint64_t slow_member_factor = 3;
inline constexpr std::uint64_t slow_member_margin_us = 500;

/// One call in so many goes to a slow member, to find out whether it has recovered. Below 100, these calls would show
/// in the 99th percentile.
inline constexpr std::uint64_t slow_member_probe_calls = 128;

/// A slow member that has had no call for so long also gets one if the first member is busy. Larger: after a few long
/// jobs, the quickest member is overloaded while the others are idle.
inline constexpr std::uint64_t slow_member_idle_ms = 10'000;

/// A candidate's place in the order.
struct ranked_candidate {
  std::size_t index = 0;    ///< in the list that was ranked
  std::string_view setback; ///< for people: why it is behind the place that its trust would give it
  /// Not none: this member of a domain is not worth a try, because another one has better chances.
  errc hopeless = errc::none;
};

/// Returns all `candidates`, best first. They must satisfy the message's constraints.
std::vector<ranked_candidate> rank_candidates(std::span<const candidate_report> candidates,
                                              const route_request& request, destination_kind kind);

} // namespace hanse::internal
