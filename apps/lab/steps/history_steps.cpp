// The steps check_history and check_progress, which judge the calls that earlier steps have made.
#include "hanse/lab/steps/steps.hpp"

#include "hanse/lab/record/history_check.hpp"
#include "hanse/text/text_table.hpp"

#include <algorithm>

namespace hanse::app {

using nlohmann::json;

namespace {

judged<std::string> judge_order(const history_check& check, const sim::call_history& history, step_work& w) {
  HANSE_TRY(const auto report, check.judge(history, [&] { return w.scope.abort.is_set(); }));
  if (w.scope.abort.is_set()) return errc::cancelled;
  if (report.verdict == sim::linearizable::no) {
    const auto& culprit = history[report.culprit];
    const auto text = "not linearizable: no order explains the call by " + call_in_words(culprit, call_times::of_run);
    sim::blame why{culprit.answered_us, text};
    if (w.nodes.journal.picture) {
      const auto calls = check.contradiction(history, report.culprit);
      why.explanation = contradiction_in_words(calls, call_times::of_run);
      for (const auto& call : calls) why.calls.push_back(call.moment);
    }
    w.nodes.journal.fail(std::move(why));
    return error{errc::bad_value, text};
  }
  if (report.verdict == sim::linearizable::unknown)
    return no_evidence("it is unknown whether " + outcomes_in_words(history) +
                           " are linearizable; raise \"timeout_s\", use more keys, or name the errors that "
                           "have \"no_effect\"",
                       errc::timed_out);
  return std::string{"linearizable"};
}

judged<std::string> judge_echoes(const sim::call_history& history) {
  for (const auto& call : history)
    if (call.outcome == sim::call_outcome::ok &&
        (call.arguments.size() != 1 || comparable(call.arguments[0]) != comparable(call.result)))
      return error{errc::bad_value, "this is no echo: " + call_in_words(call, call_times::of_run)};
  return std::string{"all echoed"};
}

/// Waits until each of `engines` has every value whose broadcast was answered. None may have a value that no call sent.
judged<std::string> judge_broadcasts(const sim::call_history& history, const std::vector<endpoint>& engines,
                                     const std::string& protocol, step_work& w) {
  std::set<std::string> sent, answered;
  for (const auto& call : history) {
    if (call.operation != "broadcast" || call.arguments.size() != 1) continue;
    if (call.outcome != sim::call_outcome::failed) sent.insert(comparable(call.arguments[0]));
    if (call.outcome == sim::call_outcome::ok) answered.insert(comparable(call.arguments[0]));
  }
  if (answered.empty()) return no_evidence("no broadcast was answered, so there is nothing to check");
  for (const auto& place : engines) {
    const auto chosen = w.nodes.choose(place, w.scope);
    if (!chosen) return no_evidence(chosen.error().detail, chosen.code());
    const auto& engine = *chosen;
    HANSE_TRY(const auto identity, w.nodes.identity_of(engine, w.scope));
    std::string lack;
    const auto complete = wait_until(w, [&]() -> expected<std::string> {
      const auto reply = call(w, {engine.node}, identity, protocol, json::array({"read"}));
      if (!reply) return lack.empty() ? engine.text() + " does not answer: " + to_string(reply.error()) : lack;
      auto missing = answered;
      for (const auto& value : reply->at(0)) {
        if (!sent.contains(comparable(to_line(value))))
          return error{errc::bad_value, engine.text() + " has " + compact(value) + ", which no call has broadcast"};
        missing.erase(comparable(to_line(value)));
      }
      if (missing.empty()) return std::string{};
      lack = engine.text() + " lacks " + std::to_string(missing.size()) + " values, such as " + *missing.begin();
      return lack;
    });
    if (!complete && complete.code() == errc::timed_out && !lack.empty())
      return failed_at("a lost value", {errc::bad_value, lack});
    HANSE_CHECK(complete);
  }
  return std::to_string(engines.size()) + " engines have all " + std::to_string(answered.size()) + " values";
}

/// Only faults excuse an engine that answers nothing.
judged<unit> demand_an_answer(const sim::call_history& history, step_work& w) {
  if (history.empty() || count_calls(history, sim::call_outcome::unknown) < history.size() ||
      !w.nodes.journal.faults().empty() || has_faults(w.nodes.plan()))
    return ok();
  return failed_at("no answer", {errc::bad_value, "none of " + std::to_string(history.size()) +
                                                      " calls was answered, although the run has had no fault"});
}

/// Reads the protocol whose calls a step judges.
std::string read_checked_protocol(step_reader& r) {
  auto protocol = r.in.protocol("protocol");
  if (!protocol.empty() && std::ranges::count(r.names.called_protocols, protocol) == 0)
    r.in.problem("protocol",
                 "no earlier step calls with this protocol" + suggestion(protocol, r.names.called_protocols));
  r.names.checked_protocols->insert(protocol);
  return protocol;
}

step_action check_history(step_reader& r) {
  const auto protocol = read_checked_protocol(r);
  history_check check;
  check.model = r.in.required_choice("model", {"register", "map", "counter", "echo", "broadcast"});
  const auto has_order = check.model != "echo" && check.model != "broadcast";
  if (const auto* initial = has_order ? r.in.find("initial") : nullptr) check.initial = to_line(*initial);
  if (has_order && !check.chosen_model()) r.in.problem("initial", "a counter begins with an integer");
  r.in.texts_by_key("rename", check.renamed);
  const auto ignored = r.in.texts("ignore");
  check.jepsen = r.in.text("jepsen");
  check.seconds = static_cast<std::uint32_t>(r.step.timeout.count() / 1000);
  const auto engines = check.model == "broadcast" ? r.places("at") : std::vector<endpoint>{};
  return [=](step_work& w) -> step_result {
    auto history = w.nodes.journal.calls_of(protocol);
    std::erase_if(history, [&](const auto& call) { return std::ranges::count(ignored, call.operation) > 0; });
    auto filled = check;
    HANSE_TRY(filled.jepsen, w.nodes.fill_text(check.jepsen, w.scope));
    if (std::ranges::any_of(history, &sim::recorded_call::is_at_faulty) &&
        count_calls(history, sim::call_outcome::ok) == 0)
      w.nodes.journal.note_unjudged("check_history ignores the answers to calls from or to faulty nodes");
    HANSE_CHECK(demand_an_answer(history, w));
    HANSE_CHECK(filled.prepare(history));
    HANSE_TRY(const auto verdict, has_order               ? judge_order(check, history, w)
                                  : check.model == "echo" ? judge_echoes(history)
                                                          : judge_broadcasts(history, engines, protocol, w));
    return step_outcome{count_calls(history, sim::call_outcome::ok), verdict + ": " + outcomes_in_words(history)};
  };
}

/// Demands that a call which was sent after the last fault is answered soon after that fault's end.
step_action check_progress(step_reader& r) {
  if (r.in.has("event")) return check_event_progress(r);
  const auto protocol = read_checked_protocol(r);
  for (const auto* key : {"node", "nodes"})
    if (r.in.find(key)) r.in.problem(key, R"(this key needs "event"; with "protocol", any answer is progress)");
  const auto within_ms = r.within("the time from the end of the last fault to an answer").count();
  return [=](step_work& w) -> step_result {
    const auto calm_us = w.nodes.journal.calm_since_us().value_or(w.nodes.journal.now_us());
    const auto limit_us = calm_us + 1000 * within_ms;
    auto answered_us = INT64_MAX;
    bool calls_went_on = false, was_due = false;
    auto calls = w.nodes.journal.calls_of(protocol);
    const bool ignores_some = std::erase_if(calls, std::mem_fn(&sim::recorded_call::is_at_faulty)) > 0;
    for (const auto& call : calls) {
      if (call.sent_us < calm_us) continue;
      was_due = was_due || call.due_us <= limit_us;
      if (call.outcome == sim::call_outcome::ok && !call.is_wrong)
        answered_us = std::min(answered_us, call.answered_us);
      calls_went_on = calls_went_on || call.answered_us > limit_us;
    }
    if (answered_us <= limit_us)
      return step_outcome{1, "an answer came " + duration_text(static_cast<std::uint64_t>(answered_us - calm_us)) +
                                 " after the last fault"};
    const auto period = std::to_string(within_ms) + " ms after the last fault" +
                        (ignores_some ? "; calls from or to faulty nodes do not count" : "");
    if (!calls_went_on) return no_evidence("the calls did not go on for " + period);
    if (!was_due) return no_evidence("no call was due within " + period);
    const auto text = "no call was answered within " + period;
    w.nodes.journal.fail({limit_us, text});
    return error{errc::bad_value, text};
  };
}

} // namespace

step_kinds history_steps() {
  return {
      {"check_history",
       {check_history, "Checks the calls of earlier steps, for example whether they are linearizable.", "operations"}},
      {"check_progress",
       {check_progress, "Checks that a call was answered, or an event reported, soon after the end of the last fault.",
        "assertions"}}};
}

} // namespace hanse::app
