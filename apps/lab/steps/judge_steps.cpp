// The step check_python, which lets a function in Python check the events and calls so far.
#include "hanse/lab/steps/steps.hpp"

#include "hanse/lab/platforms/interpreters.hpp"
#include "hanse/lab/record/run_record.hpp"
#include "hanse/lab/record/trace_page.hpp"

#include <algorithm>
#include <ranges>

namespace hanse::app {
namespace {

/// Highlights the events and calls that the judge had in its hands when it failed. Returns the time of the last one.
std::optional<std::int64_t> highlight_judged(const nlohmann::json& verdict, const run_history& seen,
                                             run_journal& journal) {
  std::optional<std::int64_t> last_us;
  const auto highlight = [&](std::int64_t at_us, const std::string& node, const std::string& key) {
    journal.add(trace_moment{.at_us = at_us, .what = "evidence", .node = node, .key = key});
    last_us = std::max(last_us.value_or(at_us), at_us);
  };
  for (const auto index : verdict.at("events").get<std::vector<std::size_t>>()) {
    const auto& event = seen.events.at(index);
    const auto earlier = std::ranges::count_if(
        std::views::take(seen.events, static_cast<std::ptrdiff_t>(index)), [&](const reported_event& e) {
          return e.at_us == event.at_us && e.node == event.node && e.name == event.name;
        });
    highlight(event.at_us, event.node, event_key(event.name, static_cast<std::size_t>(earlier)));
  }
  for (const auto index : verdict.at("calls").get<std::vector<std::size_t>>()) {
    const auto call = nlohmann::json::parse(seen.call_lines.at(index));
    const auto node = endpoint::parse(call.at("from")).node;
    const auto at_us = call.at("at_us").get<std::int64_t>();
    highlight(at_us, node, call_key(index));
    highlight(at_us + call.at("took_us").get<std::int64_t>(), node, call_key(index));
  }
  return last_us;
}

step_action check_python(step_reader& r) {
  const auto judge = r.in.required_text("judge");
  if (!judge.empty() && judge.find(':') == judge.npos)
    r.in.problem("judge", "expected FILE.py:FUNCTION, such as \"judges.py:is_serializable\"");
  r.names.checked_protocols->insert(judged_in_python);
  r.step.names = {judge};
  return [=](step_work& w) -> step_result {
    auto& journal = w.nodes.journal;
    const auto& plan = w.nodes.plan();
    run_history seen;
    seen.events = journal.events_after(0);
    seen.faults = journal.faults();
    seen.call_lines = journal.call_lines();
    const auto record = record_of(seen, plan.scenario, plan.actions, plan.seed.value_or(1));
    const auto named = w.nodes.fill_text(judge, w.scope);
    const auto answer = named ? ask_python_judge(*named, record, w.scope.abort) : named.error();
    if (!answer) return could_not_run(answer.error());
    const auto& verdict = *answer;
    if (verdict.contains("could_not_run")) return could_not_run({errc::bad_config, verdict.value("could_not_run", "")});
    if (verdict.contains("skipped")) return no_evidence(verdict.value("skipped", ""));
    if (verdict.contains("failed")) {
      const auto text = verdict.value("failed", ""), traceback = verdict.value("traceback", "");
      const auto at_us = highlight_judged(verdict, seen, journal).value_or(journal.now_us());
      journal.add(
          trace_moment{.at_us = at_us, .what = "violation", .node = "", .text = text, .explanation = traceback});
      const auto code = verdict.value("is_assertion", false) ? errc::bad_value : errc::internal;
      return failed_at(verdict.value("place", ""), {code, traceback.empty() ? text : text + '\n' + traceback});
    }
    const auto checked = verdict.at("checked").get<std::uint64_t>();
    if (checked == 0)
      return no_evidence("the judge has read no event and no answered call; " + verdict.value("available", ""));
    for (const auto& name : verdict.value("missed", std::vector<std::string>{}))
      journal.note_unjudged("the judge has found no " + name + "; is that the right name?");
    return step_outcome{checked, std::to_string(checked) + " events and answers pass"};
  };
}

} // namespace

step_kinds judge_steps() {
  return {{"check_python", {check_python, "Lets a function in Python check the events and calls so far.", "judged"}}};
}

} // namespace hanse::app
