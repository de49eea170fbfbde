// Churn: each node is up for a session, crashes, stays away for a while, and begins its next session.
//
// Measured sessions of peer-to-peer systems are far from uniform. Papers model them with a Weibull distribution
// (Stutzbach and Rejaie 2006), a shifted Pareto distribution (Yao et al. 2006), or an exponential one.
#pragma once

#include "hanse/lab/faults/crash_faults.hpp"

#include <cmath>

namespace hanse::sim {

/// Draws a length whose mean is the rule's `session_ms`, by the inverse of its distribution function.
inline time_ms draw_session_ms(const fault_rule& rule, random_source& random) {
  constexpr auto steps = std::uint64_t{1} << 53;
  const auto survival = static_cast<double>(1 + random.below(steps)) / steps;
  const auto shape = rule.distribution == session_distribution::exponential ? 1.0 : rule.shape_permille / 1000.0;
  const auto in_means = rule.distribution == session_distribution::pareto
                            ? (std::pow(survival, -1 / shape) - 1) * (shape - 1)
                            : std::pow(-std::log(survival), 1 / shape) / std::tgamma(1 + 1 / shape);
  const auto length_ms = in_means * static_cast<double>(rule.session_ms);
  return static_cast<time_ms>(std::llround(std::clamp(length_ms, 1.0, static_cast<double>(duration_max_ms))));
}

inline std::vector<action> draw_churn(const occurrence& o) {
  if (o.rule.session_ms == 0) return {};
  std::vector<action> crashes;
  const auto absence = o.rule.length_ms;
  for (const auto node : nodes_of(o.in, o.rule.from))
    for (auto at = o.at; (at += draw_session_ms(o.rule, o.random)) < o.end();) {
      const auto away_ms = absence.min + o.random.below(absence.max - absence.min + 1);
      crashes.emplace_back(at, crash_fault{node, away_ms});
      at += away_ms;
    }
  return crashes;
}

inline fault_file churn_faults() {
  return {
      .rules = {{.name = churn_name,
                 .description = "Each node runs for `session_ms` on average, crashes, and returns after `length_ms`.",
                 .draw = draw_churn,
                 .timing = fault_timing::period,
                 .counted_as = crash_fault::name(),
                 .needs = {.whole_nodes = false}}}};
}

} // namespace hanse::sim
