// The step check_python, which lets a function in Python check the events and calls so far.
#include "hanse/lab/steps/steps.hpp"

#include "hanse/lab/platforms/interpreters.hpp"
#include "hanse/lab/record/run_record.hpp"

#include <algorithm>
#include <ranges>

namespace hanse::app {
namespace {

/// Blames the events and calls that the judge had in its hands when it failed. The picture ends at the last one.
sim::blame blame_of_judge(const nlohmann::json& verdict, const run_history& seen, run_journal& journal) {
  sim::blame why{0, verdict.value("failed", ""), verdict.value("traceback", "")};
  for (const auto index : verdict.at("events").get<std::vector<std::size_t>>()) {
    why.events.push_back(index + 1);
    why.at_us = std::max(why.at_us, seen.events.at(index).at_us);
  }
  for (const auto index : verdict.at("calls").get<std::vector<std::size_t>>()) {
    const auto call = nlohmann::json::parse(seen.call_lines.at(index));
    why.calls.push_back(journal.picture ? journal.calls_of_lines[index] : 0);
    why.at_us = std::max(why.at_us, call.at("at_us").get<std::int64_t>() + call.at("took_us").get<std::int64_t>());
  }
  if (why.events.empty() && why.calls.empty()) why.at_us = journal.now_us();
  return why;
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
      journal.fail(blame_of_judge(verdict, seen, journal));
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
