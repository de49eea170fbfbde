// The steps about the events of engines: wait_for_event, and the checks of what correct nodes have reported.
#include "hanse/lab/steps/steps.hpp"

#include "hanse/lab/checks/replica_checks.hpp"
#include "hanse/text/text_table.hpp"

#include <algorithm>

namespace hanse::app {
namespace {

constexpr std::size_t contradiction_size_max = 600; // characters of its text

using report_check =
    std::function<expected<std::optional<sim::contradicting_report>>(const std::vector<sim::engine_report>&)>;

step_action wait_for_event(step_reader& r) {
  const auto name = r.in.required_text("event");
  const auto count = r.count();
  const auto is_new = r.in.flag("new");
  const auto named = r.nodes();
  const std::set<std::string> nodes{named.begin(), named.end()};
  return [=](step_work& w) -> step_result {
    auto known = is_new ? w.nodes.journal.events_after(0).size() : 0;
    std::uint64_t seen = 0;
    std::string last;
    HANSE_CHECK(wait_until(w, [&]() -> expected<std::string> {
      for (const auto& event : w.nodes.journal.events_after(known)) {
        ++known;
        if (event.name != name || (!nodes.empty() && !nodes.contains(event.node))) continue;
        ++seen;
        last = event.node;
      }
      if (seen >= count) return std::string{};
      if (!w.nodes.journal.last_reporter(name)) return w.nodes.journal.missing_text(name);
      return "\"" + name + "\" was reported " + std::to_string(seen) + " times, expected " + std::to_string(count);
    }));
    return step_outcome{seen, name + " at " + last};
  };
}

/// Quotes the texts that look like other values, so that "1" differs from 1. Python lists them in the field as_text.
/// A text that already begins with a quote is quoted again, so that it differs from these.
void tag_texts(std::map<std::string, std::string>& fields) {
  const auto listed = fields.find("as_text");
  const auto names = listed == fields.end() ? "" : ',' + listed->second + ',';
  for (auto& [name, value] : fields)
    if (names.find(',' + name + ',') != names.npos || value.starts_with('\'')) value = '\'' + value + '\'';
}

/// Returns the faults that have ended an incarnation of a node.
std::vector<fault_span> ends_of_incarnations(step_work& w) {
  auto ends = w.nodes.journal.faults();
  std::erase_if(ends, [](const fault_span& f) {
    return f.kind != "crash" && f.kind != "stop" && f.kind != "disk_error" && f.kind != "clock_jump" &&
           f.kind != "restore";
  });
  return ends;
}

/// Returns the reports of correct nodes, with their values as JSON.
std::vector<sim::engine_report> correct_reports(const std::string& name, step_work& w) {
  const auto ends = ends_of_incarnations(w);
  std::vector<sim::engine_report> reports;
  std::size_t number = 0;
  for (const auto& event : w.nodes.journal.events_after(0)) {
    ++number;
    if (event.name != name || is_faulty(event.node, w)) continue;
    auto fields = event.fields();
    tag_texts(fields);
    if (const auto own = fields.find("engine_"); own != fields.end()) fields["engine"] = own->second;
    for (auto& [key, value] : fields) value = to_line(value);
    fields.emplace("node", to_line(event.node));
    const auto incarnation =
        std::ranges::count_if(ends, [&](auto& f) { return f.place == event.node && f.from_us < event.at_us; });
    reports.push_back({static_cast<time_ms>(std::max<std::int64_t>(0, event.at_us)) / 1000, event.node, name,
                       std::move(fields), static_cast<std::uint32_t>(incarnation), number});
  }
  return reports;
}

sim::blame blame_of(const sim::contradicting_report& found, const std::string& text) {
  sim::blame why{.text = text};
  for (const auto& report : found.reports) {
    why.events.push_back(report.number);
    why.at_us = std::max(why.at_us, static_cast<std::int64_t>(1000 * report.at_ms));
  }
  return why;
}

check_verdict nothing_to_check(const std::string& name, step_work& w) {
  auto& journal = w.nodes.journal;
  return no_evidence("there is nothing to check: " + (journal.last_reporter(name)
                                                          ? "only faulty nodes reported \"" + name + '"'
                                                          : journal.missing_text(name)));
}

/// A check that ends before the time that it gives the engines cannot blame them.
check_verdict ended_early(const error& why) {
  return no_evidence(why.detail, why.code);
}

/// Notes which of these nodes a check should not have waited for.
void note_nodes_without_engines(const std::vector<std::string>& awaited, step_work& w) {
  for (const auto& node : w.nodes.plan().nodes)
    if (node.config->value("engines", nlohmann::json::array()).empty() && std::ranges::count(awaited, node.name) > 0)
      w.nodes.journal.note_unjudged(node.name +
                                    R"( starts without engines; the key "nodes" can leave it out of the check)");
}

/// Returns the reports of an event, unless `check` finds a contradiction among them.
judged<std::vector<sim::engine_report>> agreeing_reports(const std::string& name, const report_check& check,
                                                         step_work& w) {
  auto reports = correct_reports(name, w);
  if (reports.empty()) return nothing_to_check(name, w);
  const auto checked = check(reports);
  if (!checked) return could_not_run(checked.error());
  const auto& found = *checked;
  if (!found) return reports;
  const auto text = printable(found->text, contradiction_size_max);
  w.nodes.journal.fail(blame_of(*found, text));
  return error{errc::bad_value, text};
}

step_outcome agreement_of(std::size_t count, const std::string& name) {
  return {count, std::to_string(count) + " reports of " + name + " agree"};
}

/// Returns whether two reports have the same values in the fields `by`. Precondition: all reports have these fields.
bool has_pair(const std::vector<sim::engine_report>& reports, const std::vector<std::string>& by) {
  std::set<std::vector<std::string>> keys;
  return std::ranges::any_of(reports, [&](const sim::engine_report& report) {
    std::vector<std::string> key;
    for (const auto& field : by) key.push_back(report.fields.at(field));
    return !keys.insert(std::move(key)).second;
  });
}

step_action check_events(step_reader& r) {
  const auto name = r.in.required_text("event");
  const auto by = r.in.texts("by"), same = r.in.texts("same");
  if (same.empty()) r.in.problem("", "the key \"same\" is missing; expected a list of fields, such as [\"node\"]");
  const bool can_fail =
      std::ranges::any_of(same, [&](const auto& field) { return std::ranges::count(by, field) == 0; });
  // If "a term has one leader" or "a node votes once" holds, no two reports have to meet.
  const bool needs_pairs = std::ranges::count(by, "node") + std::ranges::count(same, "node") == 0;
  return [=](step_work& w) -> step_result {
    const auto check = [&](const auto& all) { return sim::find_disagreement(all, by, same); };
    HANSE_TRY(const auto reports, agreeing_reports(name, check, w));
    if (!can_fail)
      w.nodes.journal.note_unjudged("check_events of \"" + name +
                                    R"(" cannot fail, because "by" has all fields of "same")");
    else if (needs_pairs && !has_pair(reports, by))
      w.nodes.journal.note_unjudged("check_events has compared no reports of \"" + name +
                                    R"(", because no two agree in "by")");
    return agreement_of(can_fail ? reports.size() : 0, name);
  };
}

step_action check_logs(step_reader& r) {
  const auto name = r.in.required_text("event");
  const auto entry = r.in.texts("entry");
  if (entry.empty()) r.in.problem("", "the key \"entry\" is missing; expected a list of fields, such as [\"block\"]");
  return [=](step_work& w) -> step_result {
    const auto check = [&](const auto& all) { return sim::find_fork(all, entry); };
    HANSE_TRY(const auto reports, agreeing_reports(name, check, w));
    const auto unplaced = sim::count_unplaced(reports, entry);
    if (unplaced > 0)
      w.nodes.journal.note_unjudged("check_logs has not judged reports of \"" + name +
                                    "\" after a restart, which fit nowhere in the other logs; check_events can judge "
                                    "entries that have a number");
    const bool has_one_node =
        std::ranges::count(reports, reports.front().node, &sim::engine_report::node) == std::ssize(reports);
    if (has_one_node)
      w.nodes.journal.note_unjudged("check_logs has had reports of \"" + name + "\" from only one node");
    // One log cannot fork unless its node restarts. A scenario with a single node tests just that.
    const bool has_compared =
        !has_one_node || reports.front().life != reports.back().life || w.nodes.plan().nodes.size() == 1;
    return agreement_of(has_compared ? reports.size() - unplaced : 0, name);
  };
}

/// Waits until the schedule and all faults have ended. Returns when the last fault did.
judged<std::int64_t> await_calm(milliseconds schedule_lasts, step_work& w) {
  const auto& journal = w.nodes.journal;
  while (true) {
    const auto left = schedule_lasts - milliseconds{(journal.now_us() - journal.work_began_us()) / 1000};
    const auto calm_us = journal.calm_since_us();
    if (left.count() <= 0 && !journal.is_in_schedule && calm_us) return *calm_us;
    const auto waited = wait_for(std::max(left, milliseconds{100}), w);
    if (!waited && waited.code() == errc::timed_out && left.count() <= 0)
      return ended_early({errc::timed_out,
                          "a fault has not ended; heal each partition, and start each node that a step has "
                          R"(killed, or give that step "stays": true)"});
    if (!waited) return ended_early(waited.error());
  }
}

/// Empty if a background step has begun another fault, so that the time has to begin again.
using calm_verdict = std::optional<step_result>;

/// Calls `judge` with the end of the last fault, until it has a verdict.
step_result judge_after_faults(milliseconds schedule_lasts, step_work& w,
                               const std::function<calm_verdict(std::int64_t)>& judge) {
  while (true) {
    HANSE_TRY(const auto calm_us, await_calm(schedule_lasts, w));
    if (auto verdict = judge(calm_us)) return *std::move(verdict);
  }
}

bool is_disturbed(std::int64_t from_us, std::int64_t to_us, step_work& w) {
  return std::ranges::any_of(w.nodes.journal.faults(), [&](const fault_span& f) {
    return f.from_us <= to_us && f.calm_since_us().value_or(INT64_MAX) > from_us;
  });
}

bool stays_down(const std::string& node, step_work& w) {
  return std::ranges::any_of(w.nodes.journal.faults(),
                             [&](const fault_span& f) { return f.stays && !f.to_us && f.place == node; });
}

/// Returns `nodes` without the nodes that are faulty or stay down.
judged<std::vector<std::string>> survivors_of(std::vector<std::string> nodes, step_work& w) {
  std::erase_if(nodes, [&](const std::string& node) { return is_faulty(node, w) || stays_down(node, w); });
  if (nodes.empty()) return no_evidence("all of these nodes are faulty or stay down");
  return nodes;
}

calm_verdict await_progress(const std::string& name, const std::vector<std::string>& nodes, std::int64_t calm_us,
                            milliseconds within, step_work& w) {
  const auto survivors = survivors_of(nodes, w);
  if (!survivors) return survivors.error();
  std::set<std::string> silent{survivors->begin(), survivors->end()};
  const auto limit_us = calm_us + std::chrono::microseconds{within}.count();
  const auto count = silent.size();
  for (std::size_t known = 0;;) {
    const bool is_over = w.nodes.journal.now_us() > limit_us;
    for (const auto& event : w.nodes.journal.events_after(known)) {
      ++known;
      if (event.name != name || event.at_us < calm_us || event.at_us > limit_us) continue;
      if (silent.erase(event.node) > 0 && silent.empty())
        return step_outcome{1, std::to_string(count) + " nodes reported " + name + " within " +
                                   duration_text(static_cast<std::uint64_t>(event.at_us - calm_us)) +
                                   " after the last fault"};
    }
    if (is_over) break;
    if (const auto paused = w.scope.pause(); !paused) return ended_early(paused.error());
  }
  if (is_disturbed(calm_us, limit_us, w)) return std::nullopt;
  const std::vector<std::string> late{silent.begin(), silent.end()};
  note_nodes_without_engines(late, w);
  const auto text = joined(late) + " did not report \"" + name + "\" within " + std::to_string(within.count()) +
                    " ms after the last fault";
  w.nodes.journal.fail({.at_us = limit_us, .text = text, .nodes = late});
  return error{errc::bad_value, text};
}

/// Extends a step's timeout by the time of the faults and by `within`. Returns for how long new faults may begin.
milliseconds allow_for_faults(step_reader& r, milliseconds within) {
  r.step.timeout += r.names.schedule_timeout.value_or(milliseconds{0}) + within;
  return milliseconds{r.names.schedule_timeout ? r.names.scenario->duration_ms : 0};
}

/// Returns the reports of `name` that have to be followed. Without `despite_crashes`, a crash excuses its node.
judged<std::vector<sim::engine_report>> causes_of(const std::string& name, bool despite_crashes, step_work& w) {
  auto causes = correct_reports(name, w);
  if (causes.empty()) return nothing_to_check(name, w);
  const auto ends = ends_of_incarnations(w);
  const auto excused = std::erase_if(causes, [&](const sim::engine_report& cause) {
    return !despite_crashes && std::cmp_less(cause.life, std::ranges::count(ends, cause.node, &fault_span::place));
  });
  if (causes.empty()) return no_evidence("each node that reported \"" + name + "\" has crashed since");
  if (excused > 0)
    w.nodes.journal.note_unjudged("check_followed has not judged reports of \"" + name +
                                  R"(" whose node has crashed since; "despite_crashes" includes them)");
  return causes;
}

/// Returns whether the report that `cause` lacks may be among those that a crash has cut off from their commit.
bool may_have_lost_follower(const sim::engine_report& cause, const std::vector<sim::engine_report>& effects,
                            sim::follow_rule rule, step_work& w) {
  for (const auto& lost : w.nodes.journal.lost_events())
    rule.lost.push_back({static_cast<time_ms>(lost.at_us / 1000), lost.node, "", {}, 0, SIZE_MAX});
  const auto found = sim::find_unfollowed({cause}, effects, rule);
  return found && !*found;
}

/// Waits until each of `causes` is followed by the event `then`, or its time is up.
calm_verdict await_followers(std::vector<sim::engine_report> causes, const std::string& then,
                             const sim::follow_rule& rule, std::int64_t calm_us, step_work& w) {
  const auto name = causes.front().name;
  while (!causes.empty()) {
    const auto now_ms = static_cast<time_ms>(w.nodes.journal.now_us() / 1000);
    const auto effects = correct_reports(then, w);
    const auto found = sim::find_unfollowed(causes, effects, rule);
    if (!found) return could_not_run(found.error());
    if (!*found)
      return step_outcome{causes.size(),
                          std::to_string(causes.size()) + " reports of " + name + " were followed by " + then};
    const auto& cause = (*found)->reports.front();
    const auto deadline_ms = rule.deadline_of(cause);
    const auto deadline_us = static_cast<std::int64_t>(1000 * deadline_ms);
    if (now_ms <= deadline_ms) {
      if (const auto waited = wait_for(milliseconds{100}, w); !waited) return ended_early(waited.error());
    } else if (is_disturbed(calm_us, deadline_us, w)) {
      return std::nullopt;
    } else if (may_have_lost_follower(cause, effects, rule, w)) {
      w.nodes.journal.note_unjudged("check_followed has not judged reports of \"" + name + "\" that lack their \"" +
                                    then + "\", because a crash right after a commit may have lost it");
      std::erase_if(causes, [number = cause.number](const auto& c) { return c.number == number; });
    } else {
      const auto text = printable((*found)->text, contradiction_size_max) + ' ' + then + " within " +
                        std::to_string(rule.within_ms) + " ms after that and the last fault";
      if (rule.at == sim::follow_rule::place::each) note_nodes_without_engines(rule.nodes, w);
      auto why = blame_of(**found, text);
      why.at_us = deadline_us;
      w.nodes.journal.fail(std::move(why));
      return error{errc::bad_value, text};
    }
  }
  return no_evidence("a crash right after a commit may have lost each \"" + then + '"');
}

step_action check_followed(step_reader& r) {
  using place = sim::follow_rule::place;
  const auto name = r.in.required_text("event"), then = r.in.required_text("then");
  const auto at = r.in.choice("at", {"any", "same", "each"});
  if (name == then && !name.empty() && at != "each")
    r.in.problem("then", "a report would follow itself; expected another event, or \"at\": \"each\"");
  const auto despite_crashes = r.in.flag("despite_crashes");
  const auto within = r.within("the time from a report, or from the end of the last fault, to the one that follows");
  sim::follow_rule given{r.in.texts("same"),
                         at == "same"   ? place::same
                         : at == "each" ? place::each
                                        : place::any,
                         r.nodes()};
  if (at == "same" && !given.nodes.empty())
    r.names.notes.insert(R"("nodes" of check_followed has no effect: "at": "same" judges every node)");
  if (given.nodes.empty()) given.nodes = r.names.nodes;
  given.within_ms = static_cast<time_ms>(within.count());
  const auto faults_last = allow_for_faults(r, within);
  return [=](step_work& w) {
    return judge_after_faults(faults_last, w, [&](std::int64_t calm_us) -> calm_verdict {
      auto rule = given;
      rule.calm_ms = static_cast<time_ms>(calm_us / 1000);
      auto survivors = survivors_of(rule.nodes, w);
      if (!survivors) return survivors.error();
      rule.nodes = *std::move(survivors);
      auto causes = causes_of(name, despite_crashes, w);
      if (!causes) return causes.error();
      if (rule.at == place::same) std::erase_if(*causes, [&](const auto& cause) { return stays_down(cause.node, w); });
      if (causes->empty()) return no_evidence("each node that reported \"" + name + "\" stays down");
      const auto follows_itself = [&](const auto& cause) {
        return name == then && rule.nodes == std::vector{cause.node};
      };
      if (std::ranges::all_of(*causes, follows_itself))
        return no_evidence("each report would follow itself, because only its own node has to report \"" + then + '"');
      return await_followers(*std::move(causes), then, rule, calm_us, w);
    });
  };
}

} // namespace

step_action check_event_progress(step_reader& r) {
  const auto name = r.in.required_text("event");
  const auto within = r.within("the time from the end of the last fault to a report");
  auto nodes = r.nodes();
  if (nodes.empty()) nodes = r.names.nodes;
  const auto faults_last = allow_for_faults(r, within);
  return [=](step_work& w) {
    return judge_after_faults(faults_last, w,
                              [&](std::int64_t calm_us) { return await_progress(name, nodes, calm_us, within, w); });
  };
}

step_kinds event_steps() {
  return {
      {"wait_for_event", {wait_for_event, "Waits until engines have reported an event."}},
      {"check_events",
       {check_events, "Checks that reports of an event which agree in some fields agree in others, too.", "events"}},
      {"check_followed",
       {check_followed, "Checks that each report of an event is followed by one of another event.", "events"}},
      {"check_logs",
       {check_logs, "Checks that the reports of an event at each node are prefixes of one log.", "events"}}};
}

} // namespace hanse::app
