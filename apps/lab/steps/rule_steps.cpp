// Turns the rules of a scenario into steps. The nodes learn of each other. Then each action happens at its time, and in
// the end all must agree. A simulation performs and judges the work by itself. For processes, further steps join the
// domain and check it. The file's own steps come after all this, or beside the actions.
#include "hanse/lab/steps/steps.hpp"

#include "hanse/lab/faults/byzantine_faults.hpp"
#include "hanse/lab/faults/clock_faults.hpp"
#include "hanse/lab/faults/path_faults.hpp"
#include "hanse/lab/faults/pause_faults.hpp"
#include "hanse/lab/work/work_runner.hpp"

#include <algorithm>

// A mesh takes time and memory in the square of the nodes. So simulated nodes can instead find each other's adverts in
// one shared table, and dial when they first send. That handshake takes no virtual time and counts in no figure, but it
// does not cross a partition.

namespace hanse::app {

using nlohmann::json;

namespace {

/// Returns whether one of `steps`, or of the steps in them, is of this kind.
bool has_step(const json& steps, const std::string& kind) {
  return steps.is_array() && std::ranges::any_of(steps, [&](const json& step) {
           return step.is_object() && (step.value("do", json{}) == kind || has_step(step.value("steps", json{}), kind));
         });
}

/// Returns the most that a fault may put a clock ahead.
milliseconds clock_ahead_in(const scenario_file& f) {
  time_ms most = 0;
  for (const auto& a : f.actions)
    if (const auto* jump = a.as<sim::clock_jump_fault>(); jump && !jump->is_behind) most = std::max(most, jump->by_ms);
  for (const auto& rule : f.scenario.faults)
    if (rule.what == sim::fault_kind::clock_jump && rule.follows_events()) most = std::max(most, rule.length_ms.max);
  return milliseconds{std::min(most, sim::clock_jump_max_ms)};
}

/// Ends the faults that steps have left.
step_result recover(step_work& w) {
  for (const auto& node : w.nodes.nodes()) {
    if (node.paused) HANSE_CHECK(w.nodes.release(sim::outage::pause, node.name, w.scope));
    if (node.running) continue;
    HANSE_CHECK(w.nodes.release(sim::outage::crash, node.name, w.scope));
    w.nodes.renew_tickets(node.name, w.scope);
  }
  if (!w.nodes.journal.calm_since_us()) HANSE_CHECK(w.nodes.split({}, w.scope));
  HANSE_CHECK(w.nodes.platform().undo_shapes());
  return step_outcome{1, ""};
}

/// Waits for the verdict of the invariants.
step_result judge_work(step_work& w) {
  if (w.nodes.plan().is_judged) HANSE_CHECK(recover(w)); // otherwise, a step of its own has done so
  HANSE_TRY(const auto checked, w.nodes.work->conclude_work(w.scope));
  for (const auto& [kind, count] : checked) w.nodes.journal.count_checked(kind, count);
  return step_outcome{1, sim::counts_text(checked)};
}

/// Returns whether a node's configuration may make it behave differently without a link to each other node.
bool depends_on_links(const scenario_node& node) {
  static const std::set<std::string> neutral{"name",    "key_file", "data_dir", "allow_private", "testing",
                                             "engines", "plugins",  "log",      "limits"};
  for (const auto& [key, value] : node.config->items())
    if (!neutral.contains(key) && (key != "listen" || value != json::array({loopback_listen}))) return true;
  const auto is_program = [](const json& engine) { return engine.contains("command"); }; // it finds engines by name
  return std::ranges::any_of(node.config->value("engines", json::array()), is_program);
}

/// Returns whether one of `steps`, or of the steps in them, expects that a call leaves and gets no answer.
bool expects_silence(const json& steps) {
  return steps.is_array() && std::ranges::any_of(steps, [](const json& step) {
           if (!step.is_object()) return false;
           const auto code = step.value("expect_error", json{});
           return code == "timed_out" || code == "in_doubt" || expects_silence(step.value("steps", json{}));
         });
}

/// Returns whether the file itself pauses or cuts off a node. A schedule beside `faults` was drawn from them, and does
/// not count, because it must be replayed with the same links.
bool silences_nodes(const json& steps, const scenario_file& f) {
  const auto is_silence = [](const sim::action& a) { return a.is<sim::pause_fault>() || a.needs().network; };
  return has_step(steps, "pause") || has_step(steps, "partition") ||
         (f.scenario.faults.empty() && f.schedule && std::ranges::any_of(*f.schedule, is_silence));
}

/// Returns whether the scenario tests, lists or uses links themselves, and not only what they carry.
bool needs_mesh(object_reader& in, const scenario_file& f) {
  const auto* found = in.find("steps");
  const auto steps = found ? *found : json{};
  for (const auto* kind :
       {"add", "assert", "wait_until", "inject", "nat", "forget_mappings", "domain_create", "move_engine"})
    if (has_step(steps, kind)) return true;
  // The first call to a silent node could not leave without a link, and would fail with another error than among
  // processes. But declared figures need the same model at every size.
  if (expects_silence(steps) || (silences_nodes(steps, f) && f.figures.empty())) return true;
  return f.is_judged || f.scenario.limits == sim::limit_sizes::tiny || std::ranges::any_of(f.nodes, depends_on_links);
}

/// Puts the step that links the nodes before all others.
void link_first(object_reader& in, scenario_file& f, const scenario_names& names) {
  const bool is_too_large = f.nodes.size() > processes_max; // for a mesh
  f.links_on_use =
      f.has_bare_nodes || (names.is_simulated && f.scenario.contacts == 0 && (is_too_large || !needs_mesh(in, f)));
  f.steps.insert(f.steps.begin(), link_contacts(f));
}

class rule_reader {
public:
  rule_reader(object_reader& in, scenario_file& f, scenario_names& names)
      : in_(in), file_(f), rules_(f.scenario), names_(names) {}

  void run(const std::function<std::vector<scenario_step>()>& read_own_steps) {
    file_.is_judged = names_.is_simulated && (file_.is_plain || has_work());
    for (std::size_t i = 0; i < rules_.faults.size(); ++i)
      if (const auto what = rules_.faults[i].what; type_of(what).needs.network)
        require_network("faults[" + std::to_string(i) + "].do", to_string(what));
    if (!in_.problems().empty()) return;
    if (!file_.nodes.empty() && !has_own_links()) link_first(in_, file_, names_);
    file_.actions = file_.schedule ? *file_.schedule : sim::plan(rules_, file_.seed.value_or(1));
    if (rules_.domain && !file_.is_judged) add_domain();
    const auto schedule = read_schedule();
    if (has_default_timeout() && schedule) file_.timeout += schedule->timeout;
    const auto is_beside = schedule && steps_begin_with_faults();
    file_.steps_begin_with_faults = is_beside;
    if (rules_.domain && file_.is_judged && !file_.is_plain && (in_.has("steps") || runs_programs(file_)))
      share_domain();
    if (is_beside) {
      names_.backgrounds.push_back(schedule->name);
      names_.schedule_timeout = schedule->timeout;
    }
    names_.clock_ahead = clock_ahead_in(file_);
    auto own = read_own_steps();
    auto rest = own.begin();
    if (is_beside) {
      for (; rest != own.end() && is_set_up_step(rest->kind); ++rest) file_.steps.push_back(*rest);
      file_.steps.push_back({schedule->name, "background", 0, schedule->timeout, {}, {*schedule}});
      for (; rest != own.end(); ++rest) file_.steps.push_back(*rest);
      for (auto& step : file_.steps) // it waits for the schedule, too
        if (step.kind == "join") step.timeout += schedule->timeout;
      file_.steps.push_back({"the faults end", "join", 0, schedule->timeout, {}, {}, false, {schedule->name}});
      if (has_work() && names_.backgrounds.size() > 1) // nothing may disturb the nodes while they settle
        file_.steps.push_back({"the background steps end", "join", 0, file_.timeout});
    } else if (schedule) {
      file_.steps.push_back(*schedule);
    }
    add_checks(schedule.has_value());
    file_.steps.insert(file_.steps.end(), rest, own.end());
  }

private:
  /// A plain simulation has no use for "timeout_s", which a file may have for processes.
  bool has_default_timeout() const { return !in_.has("timeout_s") || file_.is_plain; }

  /// A run must have the same steps and the same measured time, whether or not its seed draws a fault.
  bool may_have_faults() const { return !rules_.faults.empty() || has_faults(file_); }

  bool has_work() const {
    const auto needs_work = [](const sim::action& a) { return a.is_work() || a.is<sim::liar_fault>(); };
    return !rules_.workload.empty() || rules_.domain ||
           std::ranges::count(rules_.faults, sim::fault_kind::byzantine, &sim::fault_rule::what) > 0 ||
           (file_.schedule && std::ranges::any_of(*file_.schedule, needs_work));
  }

  /// Lets steps and programs use the simulation's domain. They can rely on its members unless the file says when these
  /// enter. A liar enters by the schedule, because it may lack the key.
  void share_domain() {
    const auto is_planned = [this](std::string_view name, std::uint32_t node) {
      return std::ranges::any_of(file_.actions,
                                 [&](const sim::action& a) { return a.node() == node && a.name() == name; });
    };
    const auto are_needed =
        (file_.steps_begin_with_faults || runs_programs(file_)) && !in_.find("domain")->contains("enter_ms");
    auto members = domain_nodes(rules_);
    std::erase_if(members, [&](std::uint32_t node) {
      return is_planned(sim::liar_fault::name(), node) || (!are_needed && is_planned(sim::enter_work::name(), node));
    });
    file_.steps.push_back(offer_domain(rules_, std::move(members)));
    names_.domains.emplace_back(rules_.domain->name);
    for (const auto& t : rules_.topics) names_.topics.push_back(t.name);
  }

  /// Returns whether the faults are only there for steps that link the nodes themselves.
  bool has_own_links() {
    const auto* steps = in_.find("steps");
    return steps && has_step(*steps, "add") && in_.has("steps_begin") && rules_.workload.empty() && !rules_.domain;
  }

  /// Faults without work are there for the steps. By default they overlap if one of the steps keeps engines busy.
  bool steps_begin_with_faults() {
    const auto* found = in_.find("steps");
    const auto steps = found ? *found : json{};
    const auto are_idle = may_have_faults() && rules_.workload.empty() && !steps.empty() && !in_.has("steps_begin");
    const auto has_activity =
        has_step(steps, "load") || has_step(steps, "start_engines") || has_step(steps, "start_nodes");
    const auto is_beside = are_idle ? has_activity : in_.text("steps_begin") == "with_faults";
    if (are_idle && !is_beside && has_faults(file_))
      file_.notes.emplace_back(
          "the faults end before the steps begin; with \"steps_begin\": \"with_faults\" they overlap");
    return is_beside;
  }

  void add_checks(bool has_schedule) {
    if (!file_.is_judged && !has_work()) return;
    milliseconds timeout{rules_.converge_ms};
    if (!file_.is_judged) {
      if (file_.steps_begin_with_faults)
        file_.steps.push_back({"the faults of steps end", "heal", 0, file_.timeout, recover});
      if (rules_.domain) add_domain_checks();
      if (!has_schedule) return;
      time_ms ttl_ms = 0; // a process may learn only then that a message has failed
      for (const auto& a : file_.actions)
        if (const auto* send = a.as<sim::send_work>()) ttl_ms = std::max(ttl_ms, send->ttl_ms);
      timeout += milliseconds{ttl_ms} + scenario_step{}.timeout;
    }
    if (has_default_timeout()) file_.timeout += timeout;
    file_.steps.push_back({"the invariants hold", "invariants", 0, timeout, judge_work});
  }

  bool expects_any(std::initializer_list<sim::invariant> some) const {
    return rules_.expect.empty() || std::ranges::find_first_of(some, rules_.expect) != some.end();
  }

  void add_domain_checks() {
    using enum sim::invariant;
    const auto timeout_s = 1 + rules_.converge_ms / 1000;
    std::vector<std::string> staying;
    for (const auto i : domain_nodes(rules_)) {
      if (departing_.gone.contains(i)) continue;
      staying.push_back(names_.nodes[i]);
      if (departing_.unsteady.contains(i))
        file_.steps.push_back(come_back(staying.back())); // a fault may have hindered it
    }
    if (expects_any({members_agree, values_kept}))
      add({{"do", "domain_check"},
           {"domain", rules_.domain->name},
           {"nodes", staying},
           {"members", departing_.gone.empty() ? staying.size() : 0}, // a fault may have kept one from going
           {"timeout_s", timeout_s}});
    for (const auto& t : rules_.topics)
      if (const auto nodes = subscribers_of(t); !nodes.empty() && expects_any({event_order, event_once, no_event_lost}))
        add({{"do", "topic_check"}, {"topic", t.name}, {"nodes", nodes}, {"timeout_s", timeout_s}});
  }

  void require_network(const std::string& place, std::string_view what) {
    if (file_.network == network_kind::loopback)
      in_.problem(place, R"(processes need "network": "namespaces" (or "auto") for ")" + std::string{what} + '"');
  }

  void add(const json& step) {
    object_reader in{in_.problems(), step, "workload"};
    file_.steps.push_back(read_step(in, names_));
    file_.steps.back().path.clear(); // it is not in the file
    in.finish();
  }

  std::vector<std::string> subscribers_of(const sim::topic_rule& t) const {
    std::vector<std::string> all;
    for (const auto i : domain_nodes(rules_))
      if (in_group(rules_, i, t.subscribers) && !departing_.unsteady.contains(i)) all.push_back(names_.nodes[i]);
    return all;
  }

  void add_domain() {
    std::erase_if(file_.actions, std::mem_fn(&sim::action::is<sim::enter_work>)); // all enter before the work
    departing_ = sim::departures{file_.actions};
    const auto& d = *rules_.domain;
    std::vector<std::string> members;
    for (const auto i : domain_nodes(rules_)) members.push_back(names_.nodes[i]);
    auto parameters = json::array();
    for (const auto& [key, value] : d.parameters) parameters.push_back("dissemination." + key + "=" + value);
    add({{"do", "domain_create"},
         {"domain", rules_.domain->name},
         {"psk", d.psk},
         {"introducers", std::vector<std::string>(members.begin(), members.begin() + d.introducers)},
         {"protocols", json::array({"dissemination=" + d.dissemination})},
         {"parameters", parameters}});
    add({{"do", "domain_join"}, {"domain", rules_.domain->name}, {"nodes", members}});
    for (const auto& t : rules_.topics) {
      add({{"do", "topic_create"}, {"topic", t.name}, {"domain", rules_.domain->name}, {"node", members.front()}});
      if (const auto nodes = subscribers_of(t); !nodes.empty())
        add({{"do", "topic_subscribe"}, {"topic", t.name}, {"nodes", nodes}});
    }
  }

  /// Returns the step that performs all actions, unless there are none.
  std::optional<scenario_step> read_schedule() {
    for (const auto& a : file_.actions) {
      if (!in_.problems().empty()) return std::nullopt;
      const auto* partition = a.as<sim::partition_fault>();
      if (a.is<sim::clog_fault>() || (partition && partition->sides.one_way)) require_network("schedule", a.name());
    }
    if (file_.actions.empty() && !file_.is_judged && !may_have_faults()) return std::nullopt;
    return schedule_step(file_);
  }

  scenario_step come_back(const std::string& member) const {
    const auto join = [domain = rules_.domain->name, member](step_work& w) -> step_result {
      HANSE_CHECK(rejoin_domain(domain, member, w));
      return step_outcome{1, member};
    };
    return {"domain_join", "domain_join", 0, scenario_step{}.timeout * patience_for(names_.nodes.size()), join};
  }

  object_reader& in_;
  scenario_file& file_;
  const sim::scenario& rules_;
  scenario_names& names_;
  sim::departures departing_{std::vector<sim::action>{}};
};

} // namespace

bool is_set_up_step(const std::string& kind) {
  static const std::set<std::string> kinds{"add",        "domain_create", "domain_join",     "shape_link",
                                           "shape_disk", "spawn_engine",  "topic_subscribe", "topic_create",
                                           "nat",        "start_programs"};
  return kinds.contains(kind);
}

void link_peers(object_reader& in, scenario_file& f, const scenario_names& names) {
  const auto has_peers = [](const scenario_node& n) {
    return std::ranges::any_of(n.config->value("engines", json::array()), [](const json& engine) {
      return engine.contains("peers") || engine.contains("maelstrom");
    });
  };
  const auto* steps = in.find("steps");
  if (!steps || has_step(*steps, "add")) return;
  const bool is_baseline = in.has("faults") && !has_step(*steps, "domain_join"); // its list of faults is empty
  if (!is_baseline && std::ranges::count_if(f.nodes, has_peers) < 2) return;
  link_first(in, f, names);
}

void add_rule_steps(object_reader& in, scenario_file& f, scenario_names& names,
                    const std::function<std::vector<scenario_step>()>& read_own_steps) {
  rule_reader{in, f, names}.run(read_own_steps);
}

} // namespace hanse::app
