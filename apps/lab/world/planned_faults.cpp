// Reads the picture of a run in C++ as a search reads the journal of a scenario. faults.cpp performs the faults.
#include "hanse/lab/world/internal/planned_faults.hpp"

#include "hanse/lab/picture/run_picture.hpp"
#include "hanse/lab/search/coverage_points.hpp"

namespace hanse::test {
namespace {

/// Returns nothing for the moments that a search does not read.
std::optional<sim::trace_moment> as_traced(const sim::moment& m, sim::moment_number number) {
  using enum sim::moment_kind;
  sim::trace_moment traced{
      .at_us = m.at_us, .what = "", .node = m.node, .text = m.words(), .peer = m.peer, .is_own = m.is_own};
  if (m.kind == sent && m.copy == 1) {
    traced.what = "sent";
    traced.key = std::to_string(number);
    traced.label = m.words().substr(0, m.words().find_first_of("( :")); // the handler, or "reply"
    traced.protocol = m.label;
  } else if (m.kind == received) {
    traced.what = "received";
    traced.key = std::to_string(m.cause);
  } else if (m.kind == event || m.kind == local) {
    traced.what = m.kind == event ? "event" : "local";
    traced.label = m.label;
  } else if (m.kind == fault || m.kind == recovery) {
    traced.what = m.kind == fault ? "fault" : "recovery";
    traced.key = m.label;
  } else {
    return std::nullopt;
  }
  return traced;
}

} // namespace

sim::attempt_result planned_faults::result_of(std::uint64_t seed, const sim::run_picture& picture) const {
  std::deque<sim::trace_moment> moments;
  for (auto number = picture.first(); const auto& m : picture.moments())
    if (auto traced = as_traced(m, number++)) moments.push_back(*std::move(traced));
  const auto origin_us = static_cast<std::int64_t>(1000 * first->began_ms);
  return {seed, first->performed, sim::coverage_points_of(moments, origin_us, first->scenario, seed)};
}

} // namespace hanse::test
