#include "hanse/lab/search/coverage_point.hpp"

#include "hanse/lab/plan/fault_type.hpp"

namespace hanse::sim {

std::optional<time_ms> synchronous_from(const scenario& s) {
  std::optional<time_ms> from;
  for (const auto& rule : s.faults)
    if (type_of(rule.what).name == asynchrony_name)
      from = std::max(from.value_or(0), rule.when.to_ms == 0 ? s.duration_ms : rule.when.to_ms);
  return from;
}

time_ms calm_from(const scenario& s) {
  return std::min(s.duration_ms - s.duration_ms / 8, synchronous_from(s).value_or(s.duration_ms));
}

} // namespace hanse::sim
