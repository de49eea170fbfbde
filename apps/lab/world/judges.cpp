#include "hanse/lab/world/judges.hpp"

#include "hanse/lab/replicas/faulty_replicas.hpp"

namespace hanse::test {
namespace {

std::vector<engine_report> events_to_judge(world& w, const std::string& event) {
  auto reports = correct_events(w, event);
  w.expect(!reports.empty(), "a correct replica reports \"" + event + '"');
  return reports;
}

/// The text of a failure stays the same while it is shrunk, so the details go to the trace.
void expect_none(world& w, const expected<std::optional<sim::contradicting_report>>& found, const std::string& what) {
  if (!found) throw failure{found.error().detail};
  if (*found) w.note((*found)->text);
  if (*found) w.expect(false, what, (*found)->reports);
}

} // namespace

std::vector<engine_report> correct_events(world& w, const std::string& event) {
  std::vector<engine_report> reports;
  for (const auto& report : w.events())
    if (report.name == event && !w.faulty().is_faulty(report.node)) reports.push_back(report);
  return reports;
}

void expect_agreement(world& w, const std::string& event, const std::vector<std::string>& by,
                      const std::vector<std::string>& same) {
  expect_none(w, sim::find_disagreement(events_to_judge(w, event), by, same),
              "correct replicas agree in \"" + event + '"');
}

void expect_progress(world& w, const std::vector<std::string>& replicas, const std::string& event, time_ms within_ms) {
  std::set<std::string> silent;
  for (const auto& node : replicas)
    if (!w.faulty().is_faulty(node)) silent.insert(node);
  w.expect(!silent.empty(), "a replica is correct");
  auto seen = w.events().size();
  const auto have_all_reported = [&] {
    for (; seen < w.events().size(); ++seen)
      if (w.events()[seen].name == event) silent.erase(w.events()[seen].node);
    return silent.empty();
  };
  w.expect(w.run_until(have_all_reported, within_ms),
           "each correct replica reports \"" + event + "\" within " + std::to_string(within_ms) + " ms");
}

} // namespace hanse::test
