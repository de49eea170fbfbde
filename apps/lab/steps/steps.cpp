#include "hanse/lab/steps/steps.hpp"

#include "hanse/control/requests/messages.hpp"
#include "hanse/text/json/body_text.hpp"
#include "hanse/text/text_table.hpp"

#include <algorithm>

namespace hanse::app {

using nlohmann::json;

namespace {

constexpr const char* callers_node = "."; // in "./ENGINE"

std::vector<scenario_step> read_inner_steps(step_reader& r) {
  std::vector<scenario_step> steps;
  r.in.require("steps", "a list of objects");
  r.in.each("steps", [&](object_reader& inner) {
    steps.push_back(read_step(inner, r.names));
    const auto& kind = steps.back().kind;
    if (kind == "parallel" || kind == "background" || kind == "join")
      inner.problem("do", "groups do not nest: expected another step than " + kind);
  });
  return steps;
}

/// Gives a group without a limit of its own the time that its steps may take.
void allow_for(step_reader& r, const std::vector<scenario_step>& steps) {
  if (r.in.has("timeout_s")) return;
  milliseconds sum{0}, longest{0};
  for (const auto& step : steps) {
    sum += step.timeout;
    longest = std::max(longest, step.timeout);
  }
  r.step.timeout = std::max(r.step.timeout, r.step.kind == "parallel" ? longest : sum);
}

step_action parallel(step_reader& r) {
  r.step.steps = read_inner_steps(r);
  allow_for(r, r.step.steps);
  return [steps = r.step.steps](step_work& w) -> step_result {
    std::vector<step_result> outcomes(steps.size(), errc::internal);
    run_tasks(steps.size(), [&](std::size_t i) { outcomes[i] = perform(steps[i], w); });
    step_outcome all{0, "", !steps.empty()};
    const auto gravest = std::ranges::max_element(outcomes, {}, &step_result::kind);
    if (gravest != outcomes.end() && !*gravest) {
      auto why = gravest->error();
      why.detail = steps[static_cast<std::size_t>(gravest - outcomes.begin())].name + ": " + why.detail;
      return why;
    }
    for (std::size_t i = 0; i < outcomes.size(); ++i) {
      const auto& one = outcomes[i];
      all.count += one->count;
      all.skipped = all.skipped && one->skipped;
      if (!one->figures.is_null()) all.figures[steps[i].name] = one->figures;
      if (all.detail.find(one->detail) == std::string::npos) all.detail += (i == 0 ? "" : "; ") + one->detail;
    }
    return all;
  };
}

step_action background(step_reader& r) {
  r.step.repeat = r.in.flag("repeat");
  r.names.backgrounds.push_back(r.step.name);
  if (!r.in.has("name")) r.in.problem("", "the key \"name\" is missing; expected a name to join by");
  r.step.steps = read_inner_steps(r);
  allow_for(r, r.step.steps);
  return {};
}

step_action join(step_reader& r) {
  r.step.names = r.in.texts("names");
  for (const auto& name : r.step.names) r.check("names", "background step", r.names.backgrounds, name);
  return {};
}

step_action wait_a_while(step_reader& r) {
  r.in.require("duration_ms", "how long to wait");
  const milliseconds duration{r.in.number("duration_ms", 1, sim::duration_max_ms, 1)};
  if (!r.in.has("timeout_s")) r.step.timeout += duration;
  return [duration](step_work& w) -> step_result {
    HANSE_CHECK(wait_for(duration, w));
    return step_outcome{1, ""};
  };
}

} // namespace

std::vector<step_kinds> step_files(); // the build writes this function

const step_kinds& all_step_kinds() {
  static const auto kinds = [] {
    step_kinds all{{"parallel", {parallel, "Performs steps at the same time, and ends with the last."}},
                   {"background", {background, "Performs steps beside the following ones."}},
                   {"join", {join, "Waits for background steps."}},
                   {"wait", {wait_a_while, "Waits for a fixed time."}}};
    for (auto& more : step_files()) all.merge(more);
    return all;
  }();
  return kinds;
}

step_result perform(const scenario_step& step, step_work& work) {
  auto outcome = without_exceptions([&] { return step.run(work); });
  const auto kind = all_step_kinds().find(step.kind); // the steps that follow from rules count for themselves
  if (outcome && kind != all_step_kinds().end() && kind->second.checks)
    work.nodes.journal.count_checked(kind->second.checks, outcome->count);
  if (step.line != 0) work.nodes.journal.step_ends(step.kind, step.name);
  if (outcome) return outcome;
  auto why = outcome.error();
  why.place = (step.path.empty() ? step.name : step.path) + ": " +
              (why.place.empty() ? std::string{to_string(why.code)} : why.place);
  return why;
}

scenario_step read_step(object_reader& in, scenario_names& names) {
  scenario_step step;
  std::vector<std::string> known;
  for (const auto& [kind, read] : all_step_kinds()) known.push_back(kind);
  step.kind = in.required_choice("do", known);
  step.line = in.problems().document().line_of(in.path());
  step.path = in.path();
  step.name = in.text("name", step.kind);
  step.timeout = milliseconds{1000 * in.number("timeout_s", 1, 86'400, 30 * patience_for(names.nodes.size()))};
  if (const auto* kind = in.find("do"); kind && *kind == step.kind) {
    step_reader reader{in, names, step};
    step.run = all_step_kinds().at(step.kind).read(reader);
  } else {
    for (const auto& key : in.keys()) in.find(key); // avoids more problems: its valid keys are unknown
  }
  return step;
}

expected<unit> wait_for(milliseconds duration, step_work& w) {
  const auto end = steady_now() + duration;
  if (w.scope.abort.wait_until(std::min(end, w.scope.deadline))) return errc::cancelled;
  if (end > w.scope.deadline) return error{errc::timed_out, "the time is up before the wait; raise \"timeout_s\""};
  return ok();
}

expected<std::vector<std::string>> choose_nodes(std::vector<std::string> names, step_work& w) {
  for (auto& name : names) {
    HANSE_TRY(const auto chosen, w.nodes.choose({name}, w.scope));
    name = chosen.node;
  }
  return names;
}

step_action at_nodes(step_reader& r, std::function<expected<unit>(const std::string& node, step_work&)> act) {
  return [act = std::move(act), names = r.required_nodes(true)](step_work& w) -> step_result {
    HANSE_TRY(const auto nodes, choose_nodes(names, w));
    for (const auto& node : nodes) HANSE_CHECK(act(node, w));
    return step_outcome{nodes.size(), joined(nodes)};
  };
}

expected<step_receiver> step_receiver::choose(const endpoint& caller, step_work& w) const {
  if (is_fixed) return *this;
  HANSE_TRY(auto chosen, w.nodes.choose({to.node == callers_node ? caller.node : to.node, to.engine}, w.scope));
  return step_receiver{std::move(chosen), {}};
}

expected<std::string> step_receiver::identity(step_work& w) const {
  if (domain.empty()) return w.nodes.identity_of(to, w.scope);
  HANSE_TRY(const auto found, w.nodes.domains.get(domain));
  return found.identity;
}

void step_reader::check(const std::string& key, const char* what, const std::vector<std::string>& known,
                        const std::string& name) {
  if (!name.empty() && std::ranges::find(known, name) == known.end())
    in.problem(key, std::string{"no "} + what + " is called \"" + name + "\"" + suggestion(name, known));
}

void step_reader::use_engine(const std::string& key, const std::string& name) {
  check(key, "engine", names.engines, name);
  names.used_engines.insert(name);
}

std::string step_reader::named(const std::string& key, const char* what, const std::vector<std::string>& known) {
  auto name = in.required_text(key);
  check(key, what, known, name);
  return name;
}

std::vector<std::string> step_reader::expand(const std::string& key, const std::string& name, bool may_follow_events) {
  if (name.starts_with(sim::last_reporter_prefix) && name != sim::last_reporter_prefix) {
    if (!may_follow_events) in.problem(key, "this step needs the name of a node, found \"" + name + "\"");
    return {name};
  }
  if (name.empty()) in.problem(key, "expected the name of a node");
  if (names.scenario)
    if (auto group = nodes_called(*names.scenario, name); !group.empty()) return group;
  check(key, "node", names.nodes, name);
  return {name};
}

std::vector<std::string> step_reader::nodes(bool may_follow_events) {
  std::vector<std::string> list;
  const auto add = [&](const char* key, const std::string& name) {
    for (auto& one : expand(key, name, may_follow_events)) list.push_back(std::move(one));
  };
  for (const auto& name : in.texts("nodes")) add("nodes", name);
  if (in.has("node")) add("node", in.required_text("node"));
  return list;
}

std::vector<std::string> step_reader::required_nodes(bool may_follow_events) {
  auto list = nodes(may_follow_events);
  if (list.empty()) in.problem("", "the key \"node\" is missing; expected the name of a node, or several in \"nodes\"");
  return list;
}

endpoint step_reader::place(const std::string& key) {
  auto e = endpoint::parse(in.required_text(key));
  check(key, "node", names.nodes, e.node);
  use_engine(key, e.engine);
  return e;
}

endpoint step_reader::place_to_choose(const std::string& key) {
  auto e = endpoint::parse(in.required_text(key));
  if (key != "to" || e.node != callers_node) expand(key, e.node, true);
  use_engine(key, e.engine);
  return e;
}

endpoint step_reader::engine(const std::string& key) {
  auto e = place(key);
  if (!e.node.empty() && e.engine.empty()) in.problem(key, "expected NODE/ENGINE, found \"" + e.node + "\"");
  return e;
}

std::vector<endpoint> step_reader::places(const std::string& key) {
  std::vector<endpoint> list;
  for (const auto& text : in.texts(key)) {
    const auto e = endpoint::parse(text);
    use_engine(key, e.engine);
    for (auto& one : expand(key, e.node, true)) list.push_back({std::move(one), e.engine});
  }
  if (list.empty()) in.problem("", "the key \"" + key + "\" is missing; expected a list of nodes or NODE/ENGINE");
  return list;
}

step_receiver step_reader::receiver() {
  if (in.has("domain")) return {{}, domain()};
  const auto to = place_to_choose("to");
  return {to, {}, std::ranges::count(names.nodes, to.node) > 0};
}

milliseconds step_reader::length() {
  const milliseconds length{in.number("length_ms", 1, sim::duration_max_ms, 0)};
  if (!in.has("timeout_s")) step.timeout += length;
  return length;
}

milliseconds step_reader::within(const char* meaning) {
  in.require("within_ms", meaning);
  if (names.clock_ahead.count() > 0)
    names.notes.insert("the checks of progress allow " + std::to_string(names.clock_ahead.count()) +
                       " ms more, because durable timers are that late after a clock was ahead");
  return milliseconds{in.number("within_ms", 1, sim::duration_max_ms, 1)} + names.clock_ahead;
}

void step_reader::check_code(const std::string& key, const std::string& code) {
  if (!code.empty() && code != "internal" && errc_of(code) == errc::internal)
    in.problem(key, "expected the name of an error such as \"no_route\", found \"" + code + "\"");
}

std::string compact(const json& value) {
  return printable(to_line(value), 120);
}

control_result call(step_work& w, const endpoint& from, const std::string& to, const std::string& protocol,
                    const json& body, bool reliable, bool any_security, bool hedged) {
  send_request request{.destination = to,
                       .from = from.engine,
                       .reliable = reliable,
                       .hedged = hedged,
                       .expect_reply = true,
                       .follow_trace = false};
  HANSE_TRY(request.protocol, parse_protocol_id(protocol));
  request.timeout_ms = static_cast<std::uint32_t>(std::clamp<std::int64_t>(w.scope.left().count(), 1, ttl_max_ms));
  request.preferences.any_security = any_security;
  HANSE_TRY(request.arguments.msgpack, body_from_text(to_line(body)));
  HANSE_TRY(const auto answer, w.nodes.ask(from.node, request, w.scope));
  return spelt_results(answer);
}

expected<unit> wait_until(step_work& w, const std::function<expected<std::string>()>& look) {
  for (std::string missing;;) {
    auto seen = look();
    if (seen && seen->empty()) return ok();
    // A look that the deadline has cut short says only that, so the one before it counts.
    const bool is_cut_short = !missing.empty() && steady_now() >= w.scope.deadline &&
                              (seen ? seen->starts_with("timed_out") : seen.code() == errc::timed_out);
    if (!is_cut_short) {
      HANSE_TRY(missing, std::move(seen));
    }
    if (const auto waited = w.scope.pause(); !waited) return error{waited.code(), missing};
  }
}

} // namespace hanse::app
