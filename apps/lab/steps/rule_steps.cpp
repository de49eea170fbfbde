// Turns the rules of a scenario into steps. The nodes learn of each other. Then each action happens at its time, and in
// the end all must agree. A simulation performs and judges the work by itself. For processes, further steps join the
// domain, do the work and check it. The file's own steps come after all this, or beside the actions.
#include "hanse/lab/steps/steps.hpp"

#include <algorithm>

namespace hanse::app {

using nlohmann::json;

namespace {

constexpr std::size_t actions_at_once = 32; // fewer: calls that wait for a fault to end delay the others
constexpr milliseconds after_schedule{60'000};
constexpr const char* domain_name = "domain";
constexpr const char* scheduled_fault = "fault"; // the kind of their steps
const std::set<std::string> set_up_steps{"add",        "domain_create", "domain_join",     "shape_link",
                                         "shape_disk", "spawn_engine",  "topic_subscribe", "topic_create"};
constexpr std::array disturbing_steps{"kill",      "stop",       "restart",    "pause",
                                      "partition", "shape_link", "shape_disk", "inject"};
constexpr const char* schedule_name = "work and faults";

/// Returns whether one of `steps`, or of the steps in them, is of this kind.
bool has_step(const json& steps, const std::string& kind) {
  return steps.is_array() && std::ranges::any_of(steps, [&](const json& step) {
           return step.is_object() && (step.value("do", json{}) == kind || has_step(step.value("steps", json{}), kind));
         });
}

bool is_work(const sim::action& a) {
  return a.what == sim::action_kind::send || a.what >= sim::action_kind::byzantine;
}

step_result judge_work(step_work& w) {
  HANSE_TRY(const auto checked, w.nodes.simulation()->conclude_work(w.scope));
  for (const auto& [kind, count] : checked) w.nodes.checked.add(kind, count);
  return step_outcome{1, "every invariant held: " + sim::counts_text(checked)};
}

/// Returns how long a crash, a pause or a blocked path lasts.
time_ms length_of(const sim::action& a) {
  return a.what == sim::action_kind::crash ? a.y : std::max(a.at, a.y) - a.at;
}

struct timed_step {
  milliseconds at;
  scenario_step step;
};

/// Performs each step at its time. A wrong answer ends the schedule at once, and so does a fault that fails. Other
/// failures do so only if there are no faults that could be the reason.
step_result play(const std::vector<timed_step>& steps, bool has_faults, step_work& w) {
  w.nodes.journal.work_begins();
  const auto begin = steady_now();
  std::atomic<std::size_t> next[2] = {0, 0}; // of work, and of faults
  std::mutex mutex;
  std::size_t failed = 0;
  std::atomic<std::size_t> begun = 0;
  std::optional<error> first, wrong;
  const auto act = [&](const timed_step& timed) {
    const auto& [at, step] = timed;
    const bool is_fault = step.kind == scheduled_fault;
    step_scope scope{std::min(w.scope.deadline, steady_now() + step.timeout), w.scope.abort};
    step_work alone{w.nodes, scope};
    const auto done = perform(step, alone);
    if (done || (is_fault && done.code() == errc::not_found)) return; // a node that is down has no more faults
    std::lock_guard lock{mutex};
    ++failed;
    const error why{done.code(), step.name + " after " + std::to_string(at.count()) + " ms: " + done.error().detail};
    if (!first) first = why;
    if (!wrong && (done.code() == errc::bad_value || !has_faults || is_fault)) wrong = why;
    if (wrong) next[0] = next[1] = steps.size();
  };
  run_tasks(1 + std::min(actions_at_once, steps.size()), [&](std::size_t worker) {
    const bool begins_faults = worker == 0;
    std::list<task> faults; // each lasts for a while
    for (auto i = next[begins_faults]++; i < steps.size(); i = next[begins_faults]++) {
      if ((steps[i].step.kind == scheduled_fault) != begins_faults) continue;
      if (w.scope.abort.wait_until(std::min(begin + steps[i].at, w.scope.deadline))) return;
      if (steady_now() >= w.scope.deadline) return;
      ++begun;
      faults.remove_if([](const task& t) { return t.has_ended(); });
      if (begins_faults)
        faults.emplace_back([&act, &timed = steps[i]] { act(timed); });
      else
        act(steps[i]);
    }
  });
  if (w.scope.abort.is_set()) return errc::cancelled;
  if (wrong) return *wrong;
  if (begun < steps.size())
    return error{errc::timed_out, "the time is up after " + std::to_string(begun) + " of " +
                                      std::to_string(steps.size()) + " actions; raise \"timeout_s\""};
  return step_outcome{steps.size() - failed,
                      failed == 0 ? "" : std::to_string(failed) + " failed under faults, first " + to_string(*first)};
}

class rule_reader {
public:
  rule_reader(object_reader& in, scenario_file& f, scenario_names& names)
      : in_(in), file_(f), rules_(f.scenario), names_(names) {}

  void run(const std::function<std::vector<scenario_step>()>& read_own_steps) {
    file_.is_judged = names_.is_simulated && has_work() && !do_steps_share_work();
    if (!file_.is_judged) refuse();
    if (!in_.problems().empty()) return;
    if (!has_own_links()) file_.steps.push_back(link_contacts(file_));
    if (rules_.domain && !file_.is_judged) add_domain();
    const auto schedule = read_schedule();
    if (!in_.has("timeout_s") && schedule) file_.timeout += schedule->timeout;
    const auto is_beside = schedule && steps_begin_with_faults();
    file_.steps_begin_with_faults = is_beside;
    if (is_beside) names_.backgrounds.emplace_back(schedule_name);
    auto own = read_own_steps();
    auto rest = own.begin();
    if (is_beside) {
      for (; rest != own.end() && set_up_steps.contains(rest->kind); ++rest) file_.steps.push_back(*rest);
      file_.steps.push_back({schedule_name, "background", 0, schedule->timeout, {}, {*schedule}});
      for (; rest != own.end(); ++rest) file_.steps.push_back(*rest);
      for (auto& step : file_.steps) // it waits for the schedule, too
        if (step.kind == "join") step.timeout += schedule->timeout;
      file_.steps.push_back({"the faults end", "join", 0, schedule->timeout, {}, {}, false, {schedule_name}});
    } else if (schedule) {
      file_.steps.push_back(*schedule);
    }
    add_checks();
    file_.steps.insert(file_.steps.end(), rest, own.end());
  }

private:
  bool has_work() const {
    return !rules_.workload.empty() || rules_.domain ||
           std::ranges::count(rules_.faults, sim::fault_kind::byzantine, &sim::fault_rule::what) > 0 ||
           (file_.schedule && std::ranges::any_of(*file_.schedule, is_work));
  }

  /// Returns whether steps or engines may do something that the judges of the work would blame on the nodes.
  bool do_steps_share_work() {
    const auto part = [this](const char* key) { return in_.has(key) ? *in_.find(key) : json{}; };
    const auto steps = part("steps");
    const auto text = to_line(json::array({steps, part("nodes"), part("defaults")}));
    const auto mentions = [&](const std::string& word) { return text.find(word) != text.npos; };
    const auto is_named = [&](const sim::topic_rule& t) { return mentions(to_line(t.name)); };
    if (rules_.domain && (mentions("domain") || mentions("topic") || std::ranges::any_of(rules_.topics, is_named)))
      return true;
    const auto may_overlap = in_.has("steps_begin") ? in_.text("steps_begin") == "with_faults"
                                                    : rules_.workload.empty() && has_step(steps, "load");
    return may_overlap &&
           std::ranges::any_of(disturbing_steps, [&](const char* kind) { return has_step(steps, kind); });
  }

  /// Returns whether the faults are only there for steps that link the nodes themselves.
  bool has_own_links() {
    const auto* steps = in_.find("steps");
    return steps && has_step(*steps, "add") && in_.has("steps_begin") && rules_.workload.empty() && !rules_.domain;
  }

  /// Faults without work are there for the steps. By default they overlap if one of the steps is a load.
  bool steps_begin_with_faults() {
    const auto* found = in_.find("steps");
    const auto steps = found ? *found : json{};
    const auto are_idle = has_faults_ && rules_.workload.empty() && !steps.empty() && !in_.has("steps_begin");
    const auto is_beside = are_idle ? has_step(steps, "load") : in_.text("steps_begin") == "with_faults";
    if (are_idle && !is_beside)
      file_.notes.emplace_back(
          "the faults end before the steps begin; with \"steps_begin\": \"with_faults\" they overlap");
    return is_beside;
  }

  void add_checks() {
    if (file_.is_judged) {
      const milliseconds timeout{rules_.converge_ms};
      if (!in_.has("timeout_s")) file_.timeout += timeout;
      return file_.steps.push_back({"the invariants hold", "invariants", 0, timeout, judge_work});
    }
    const auto timeout_s = 1 + rules_.converge_ms / 1000;
    if (rules_.domain)
      add({{"do", "domain_check"},
           {"domain", domain_name},
           {"nodes", members_},
           {"members", members_.size()},
           {"timeout_s", timeout_s}});
    for (const auto& t : rules_.topics)
      add({{"do", "topic_check"}, {"topic", t.name}, {"nodes", subscribers_of(t)}, {"timeout_s", timeout_s}});
  }

  void refuse(const std::string& place, std::string_view what) {
    const auto name = "\"" + std::string{what} + "\"";
    in_.problem(place, names_.is_simulated ? name + " cannot be simulated here: " + steps_share_work
                                           : "processes cannot do " + name + " yet; `hanse sim run` can");
  }

  void refuse() {
    for (std::size_t i = 0; i < rules_.workload.size(); ++i)
      if (const auto what = rules_.workload[i].what; what == sim::work_kind::leave || what == sim::work_kind::expel)
        refuse("workload[" + std::to_string(i) + "].do", to_string(what));
    for (std::size_t i = 0; i < rules_.faults.size(); ++i) {
      const auto& f = rules_.faults[i];
      const auto place = "faults[" + std::to_string(i) + "].";
      const auto cuts = f.what == sim::fault_kind::partition || f.what == sim::fault_kind::clog;
      const auto works_anywhere = f.what == sim::fault_kind::crash || f.what == sim::fault_kind::pause || cuts;
      if (f.what == sim::fault_kind::byzantine || !(works_anywhere || names_.is_simulated))
        refuse(place + "do", to_string(f.what));
      if (cuts && file_.network == network_kind::loopback)
        in_.problem(place + "do", "processes need \"network\": \"namespaces\" (or \"auto\") for this");
    }
  }

  scenario_step read(json step) {
    object_reader in{in_.problems(), step, "workload"};
    auto result = read_step(in, names_);
    in.finish();
    return result;
  }
  void add(json step) { file_.steps.push_back(read(std::move(step))); }

  std::vector<std::string> subscribers_of(const sim::topic_rule& t) const {
    std::vector<std::string> all;
    for (const auto i : domain_nodes(rules_))
      if (in_group(rules_, i, t.subscribers)) all.push_back(names_.nodes[i]);
    return all;
  }

  void add_domain() {
    const auto& d = *rules_.domain;
    for (const auto i : domain_nodes(rules_)) members_.push_back(names_.nodes[i]);
    auto parameters = json::array();
    for (const auto& [key, value] : d.parameters) parameters.push_back("dissemination." + key + "=" + value);
    add({{"do", "domain_create"},
         {"domain", domain_name},
         {"psk", d.psk},
         {"introducers", std::vector<std::string>(members_.begin(), members_.begin() + d.introducers)},
         {"protocols", json::array({"dissemination=" + d.dissemination})},
         {"parameters", parameters}});
    add({{"do", "domain_join"}, {"domain", domain_name}, {"nodes", members_}});
    for (const auto& t : rules_.topics) {
      add({{"do", "topic_create"}, {"topic", t.name}, {"domain", domain_name}, {"node", members_.front()}});
      add({{"do", "topic_subscribe"}, {"topic", t.name}, {"nodes", subscribers_of(t)}});
    }
  }

  /// Returns the step that performs all actions, unless there are none.
  std::optional<scenario_step> read_schedule() {
    const auto schedule = file_.schedule ? *file_.schedule : sim::plan(rules_, file_.seed.value_or(1));
    for (const auto& a : schedule) translate(a);
    if (file_.is_judged) add_work({.at = rules_.duration_ms, .a = sim::any_node}); // so that liars get their time
    for (const auto& [kind_and_times, actions] : cuts_) add_fault(actions);
    if (has_injected_)
      add_fault(rules_.duration_ms, 0, "heal", [](step_work& w) { return w.nodes.simulation()->end_injected(); });
    std::ranges::stable_sort(timed_, {}, &timed_step::at);
    std::vector<scenario_step> parts; // which run at the same time
    auto end = std::max(milliseconds{faults_end_ms_}, timed_.empty() ? milliseconds{0} : timed_.back().at);
    for (std::size_t i = 0; i < rules_.faults.size(); ++i) {
      const auto& rule = rules_.faults[i];
      if (!rule.follows_events()) continue;
      has_faults_ = true;
      end = std::max(end, milliseconds{rules_.duration_ms + rule.after_ms.max + rule.length_ms.max});
      parts.push_back({"faults[" + std::to_string(i) + "]", scheduled_fault});
      parts.back().run = faults_after_events(rules_, rule, file_.seed.value_or(1) * sim::rules_max + i);
    }
    if (timed_.empty() && parts.empty()) return std::nullopt;
    step_action all = [steps = std::move(timed_), faults = has_faults_](step_work& w) {
      return play(steps, faults, w);
    };
    if (!parts.empty()) {
      parts.push_back({"schedule", "schedule", 0, {}, all});
      all = at_the_same_time(std::move(parts));
    }
    return scenario_step{schedule_name, "schedule", 0, end + after_schedule, std::move(all)};
  }

  void add_fault(time_ms when, time_ms length, const std::string& name, std::function<expected<unit>(step_work&)> act) {
    scenario_step step{name, scheduled_fault};
    step.timeout = step.timeout * patience_for(names_.nodes.size()) + milliseconds{length};
    step.run = [act = std::move(act)](step_work& w) -> step_result {
      HANSE_CHECK(act(w));
      return step_outcome{1, ""};
    };
    timed_.push_back({milliseconds{when}, std::move(step)});
    faults_end_ms_ = std::max(faults_end_ms_, when + length);
  }

  void add_fault(const std::vector<sim::action>& actions) {
    const auto& a = actions.front();
    add_fault(a.at, length_of(a), std::string{to_string(a.what)},
              [actions, names = names_.nodes](step_work& w) { return perform_fault(actions, names, w); });
  }

  void add_work(const sim::action& a) {
    has_faults_ = has_faults_ || a.what == sim::action_kind::byzantine;
    scenario_step step{"an invariant does not hold", "work"};
    step.run = [a](step_work& w) -> step_result {
      HANSE_CHECK(w.nodes.simulation()->work(a));
      return step_outcome{1, ""};
    };
    timed_.push_back({milliseconds{a.at}, std::move(step)});
  }

  void at(time_ms when, json step) { timed_.push_back({milliseconds{when}, read(std::move(step))}); }

  void translate(const sim::action& a) {
    using kind = sim::action_kind;
    if (file_.is_judged && is_work(a)) return add_work(a);
    const auto node = sim::node_name(rules_, a.a), to = sim::node_name(rules_, a.b);
    const auto domain_do = [&](json more) {
      json step{{"do", "domain_do"}, {"domain", domain_name}, {"node", node}, {"action", to_string(a.what)}};
      step.update(more);
      at(a.at, std::move(step));
    };
    if (a.what >= kind::clog && (a.a == sim::any_node || a.b == sim::any_node))
      return in_.problem("schedule", "\"" + std::string{to_string(a.what)} + "\" needs a node, found \"any\"");
    has_faults_ = has_faults_ || (a.what != kind::send && a.what < kind::enter);
    switch (a.what) {
    case kind::send: {
      const auto body = json::array({std::string(a.x, 'x')});
      return at(a.at, {{"do", "call"},
                       {"from", node},
                       {"to", to + "/echo"},
                       {"protocol", "echo/1.0"},
                       {"body", body},
                       {"expect", body},
                       {"reliable", a.flag},
                       {"timeout_s", 1 + a.y / 1000}});
    }
    case kind::put:
      return domain_do({{"key", "k" + std::to_string(a.x)}, {"value", std::to_string(a.at)}});
    case kind::promote:
      return domain_do({{"member", to}, {"level", a.x}});
    case kind::publish:
      return at(a.at, {{"do", "topic_publish"}, {"topic", rules_.topics[a.x].name}, {"node", node}, {"bytes", a.y}});
    case kind::crash:
    case kind::pause:
      return add_fault({a});
    case kind::clog:
    case kind::block:
      cuts_[{a.what, a.at, a.y}].push_back(a);
      if (file_.network == network_kind::loopback && (a.what == kind::clog || a.flag)) break;
      return;
    case kind::loss:
    case kind::duplicate:
    case kind::replay:
    case kind::reorder:
    case kind::clock_jump:
    case kind::disk_error:
      if (!names_.is_simulated) break;
      has_injected_ = true;
      return add_fault(a.at, 0, std::string{to_string(a.what)}, [a](step_work& w) {
        w.nodes.simulation()->inject(a);
        return ok();
      });
    case kind::enter: // all have joined at the start
      return;
    default:
      break;
    }
    if (in_.problems().empty()) refuse("schedule", to_string(a.what));
  }

  object_reader& in_;
  scenario_file& file_;
  const sim::scenario& rules_;
  scenario_names& names_;
  std::vector<std::string> members_;
  std::vector<timed_step> timed_;
  std::map<std::tuple<sim::action_kind, time_ms, time_ms>, std::vector<sim::action>> cuts_; ///< by begin and end
  time_ms faults_end_ms_ = 0;
  bool has_faults_ = false;
  bool has_injected_ = false; ///< faults that only a simulation can do
};

} // namespace

expected<unit> perform_fault(const std::vector<sim::action>& actions, const std::vector<std::string>& names,
                             step_work& w) {
  using kind = sim::action_kind;
  const auto& first = actions.front();
  const milliseconds length{length_of(first)};
  if (first.what == kind::crash || first.what == kind::pause)
    return outage_for(length, first.what == kind::crash ? outage_kind::crash : outage_kind::pause, {names[first.a]}, w);
  if (!w.nodes.platform().controls_network())
    return ok(); // the report says why there is none, and counts no such fault
  node_paths paths;
  for (const auto& a : actions) {
    paths.emplace(names[a.a], names[a.b]);
    if (a.what == kind::block && !a.flag) paths.emplace(names[a.b], names[a.a]);
  }
  return partition_for(length, paths, w, first.what == kind::clog ? "clog" : "partition");
}

void link_peers(object_reader& in, scenario_file& f) {
  const auto has_peers = [](const scenario_node& n) {
    return std::ranges::any_of(n.config.value("engines", json::array()), [](const json& engine) {
      return engine.contains("peers") || engine.contains("maelstrom");
    });
  };
  const auto* steps = in.find("steps");
  if (!steps || has_step(*steps, "add") || std::ranges::count_if(f.nodes, has_peers) < 2) return;
  f.steps.insert(f.steps.begin(), link_contacts(f));
}

void add_rule_steps(object_reader& in, scenario_file& f, scenario_names& names,
                    const std::function<std::vector<scenario_step>()>& read_own_steps) {
  rule_reader{in, f, names}.run(read_own_steps);
}

} // namespace hanse::app
