#include "hanse/lab/figures/measured_time.hpp"

#include <algorithm>
#include <cmath>

namespace hanse::app {
namespace {

/// Drops the samples after the end. Of a sample that includes the end, `counters` keep the earlier part.
template <class Sample>
void cut_samples(std::vector<Sample>& samples, std::int64_t end_us,
                 std::initializer_list<std::uint64_t Sample::*> counters) {
  std::erase_if(samples, [&](const Sample& s) { return s.to_us > end_us && s.from_us >= end_us; });
  for (auto& s : samples) {
    if (s.to_us <= end_us) continue;
    const auto part = static_cast<double>(end_us - s.from_us) / static_cast<double>(s.to_us - s.from_us);
    for (const auto counter : counters)
      s.*counter = static_cast<std::uint64_t>(std::round(part * static_cast<double>(s.*counter)));
    s.to_us = end_us;
  }
}

void cut_history(run_report& report, std::int64_t end_us) {
  auto& history = report.history;
  if (end_us >= history.ended_us) return;
  history.ended_us = end_us;
  std::erase_if(history.events, [&](const reported_event& event) { return event.at_us > end_us; });
  if (std::erase_if(history.calls, [&](const call_sample& call) { return call.ended_us > end_us; }) > 0)
    for (auto& [from_us, until_us] : history.loads_us) until_us = std::min(until_us, end_us);
  cut_samples(history.traffic, end_us,
              {&traffic_sample::messages, &traffic_sample::bytes, &traffic_sample::advert_bytes,
               &traffic_sample::own_messages});
  cut_samples(history.protocols, end_us, {&protocol_sample::messages, &protocol_sample::bytes});
  if (std::erase_if(history.faults, [&](const fault_span& fault) { return fault.from_us > end_us; }) > 0)
    report.notes.emplace_back(
        R"(some faults began after measuring had ended; to measure them, end the steps with a "wait")");
}

/// Notes a step that waits for faults, if a fault has kept it waiting after `duration_ms`.
void note_waiting_step(run_report& report, std::int64_t duration_ended_us) {
  for (const auto& step : report.steps) {
    if (step.kind != "schedule" && step.kind != "join" && step.kind != "check_progress" &&
        step.kind != "check_followed")
      continue;
    const auto from_us = std::max(duration_ended_us, static_cast<std::int64_t>(step.started_us));
    const auto to_us = std::min(report.history.ended_us, static_cast<std::int64_t>(step.started_us + step.elapsed_us));
    const auto ends_in_step = [&](const fault_span& f) { return f.to_us && *f.to_us > from_us && *f.to_us <= to_us; };
    if (std::ranges::none_of(report.history.faults, ends_in_step)) continue;
    report.notes.push_back(
        "the step \"" + step.name +
        R"(" has waited for a fault that outlasts "duration_ms", and the figures include that time; )"
        R"(shorten the fault, or end a declared figure with "until" or "length_ms")");
    return;
  }
}

} // namespace

void end_measuring(const scenario_file& plan, run_report& report) {
  const auto schedule = std::ranges::find_if(plan.steps, [](const scenario_step& step) {
    return step.kind == "schedule" || has_step(step.steps, "schedule");
  });
  const auto began_us = report.history.work_began_us;
  // Work ends all faults with `duration_ms`, and the nodes' recovery belongs to its figures.
  if (schedule == plan.steps.end() || !began_us || has_step(plan.steps, "invariants")) return;
  const auto duration_ended_us = *began_us + 1000 * static_cast<std::int64_t>(plan.scenario.duration_ms);
  const auto is_in_file = [](const scenario_step& step) { return !step.path.empty(); };
  if (std::any_of(schedule + 1, plan.steps.end(), is_in_file)) {
    if (report.steps_ended_us) cut_history(report, std::max(*began_us, *report.steps_ended_us));
    return note_waiting_step(report, duration_ended_us);
  }
  if (report.ok && report.history.ended_us < duration_ended_us)
    report.notes.emplace_back(
        R"(the run has ended with its last fault, before "duration_ms"; to measure for a fixed time, )"
        R"(add a step "wait" and "steps_begin": "with_faults")");
  cut_history(report, duration_ended_us);
}

} // namespace hanse::app
