// Shortens the schedule of a failing run; see hanse/lab/search/shrink.hpp.
#include "hanse/lab/search/shrink.hpp"

namespace hanse::sim {

shrunk shrink(const scenario& s, std::uint64_t seed, std::vector<action> schedule, const shrink_options& options) {
  shrunk out;
  out.result = run(s, seed, schedule);
  out.runs = 1;
  if (!out.result.violation) {
    out.schedule = std::move(schedule);
    return out;
  }
  const auto wanted = out.result.violation->what;
  out.schedule = minimize(std::move(schedule), options.runs_max, [&](const std::vector<action>& fewer) {
    if (options.stop && options.stop()) return false;
    ++out.runs;
    auto result = run(s, seed, fewer);
    if (!result.violation || result.violation->what != wanted) return false;
    out.result = std::move(result);
    return true;
  });
  return out;
}

} // namespace hanse::sim
