// The step "work and faults".
#include "hanse/lab/steps/steps.hpp"

#include "hanse/lab/faults/message_faults.hpp"

#include <algorithm>

namespace hanse::app {
namespace {

constexpr milliseconds after_schedule{60'000}; // for the last calls and starts

/// Returns a time by which an action has ended, however long it has waited for its moment.
time_ms latest_end_of(const sim::action& a, const sim::scenario& s) {
  if (const auto* leaving = a.as<sim::leave_work>()) return a.at + leaving->away_ms;
  if (const auto* fault = a.as<sim::message_fault>()) return a.end() + fault->late_ms;
  return std::max(a.end(), a.over_ms(s));
}

/// A run is no evidence if a rule of faults waits for an event that no engine has reported.
judged<unit> check_followed_events(const sim::scenario& s, step_work& w) {
  for (const auto& rule : s.faults)
    for (const auto& name : {rule.on, sim::event_faults{s, rule, 0}.last_event()})
      if (!name.empty() && !w.nodes.journal.last_reporter(name))
        return no_evidence("a fault has waited for an event, but " + w.nodes.journal.missing_text(name));
  return ok();
}

} // namespace

scenario_step schedule_step(const scenario_file& f) {
  const auto& s = f.scenario;
  auto end = s.duration_ms;
  for (const auto& a : f.actions) end = std::max(end, latest_end_of(a, s));
  for (const auto& rule : s.faults)
    if (rule.follows_events()) end = std::max(end, s.duration_ms + rule.after_ms.max + rule.length_ms.max);

  const auto run = [](step_work& w) -> step_result {
    w.nodes.journal.work_begins();
    const auto begin = steady_now();
    w.nodes.journal.is_in_schedule = true;
    auto outcome = w.nodes.work->perform_schedule(w.scope);
    w.nodes.journal.is_in_schedule = false;
    if (!outcome && outcome.code() == errc::timed_out && outcome.error().detail.empty())
      return error{errc::timed_out, "the time is up after " +
                                        std::to_string(std::chrono::ceil<milliseconds>(steady_now() - begin).count()) +
                                        " ms of the schedule; raise \"timeout_s\""};
    if (outcome) HANSE_CHECK(check_followed_events(w.nodes.plan().scenario, w));
    return outcome;
  };
  return {"work and faults", "schedule", 0, milliseconds{end + s.crash_within_ms} + after_schedule, run};
}

} // namespace hanse::app
