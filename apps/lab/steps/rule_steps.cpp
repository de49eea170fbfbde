// Turns the rules of a scenario into steps. The nodes learn of each other. Then each action happens at its time, and in
// the end all must agree. A simulation performs and judges the work by itself. For processes, further steps join the
// domain, do the work and check it. The file's own steps come after all this, or beside the actions.
#include "hanse/lab/steps/steps.hpp"

#include <algorithm>

namespace hanse::app {

using nlohmann::json;

namespace {

constexpr const char* domain_name = "domain";
const std::set<std::string> set_up_steps{"add",        "domain_create", "domain_join",     "shape_link",
                                         "shape_disk", "spawn_engine",  "topic_subscribe", "topic_create"};
constexpr std::array disturbing_steps{"kill",      "stop",       "restart",    "pause",
                                      "partition", "shape_link", "shape_disk", "inject"};

/// Returns whether one of `steps`, or of the steps in them, is of this kind.
bool has_step(const json& steps, const std::string& kind) {
  return steps.is_array() && std::ranges::any_of(steps, [&](const json& step) {
           return step.is_object() && (step.value("do", json{}) == kind || has_step(step.value("steps", json{}), kind));
         });
}

step_result judge_work(step_work& w) {
  HANSE_TRY(const auto checked, w.nodes.simulation()->conclude_work(w.scope));
  for (const auto& [kind, count] : checked) w.nodes.journal.count_checked(kind, count);
  return step_outcome{1, sim::counts_text(checked)};
}

class rule_reader {
public:
  rule_reader(object_reader& in, scenario_file& f, scenario_names& names)
      : in_(in), file_(f), rules_(f.scenario), names_(names) {}

  void run(const std::function<std::vector<scenario_step>()>& read_own_steps) {
    file_.is_judged = file_.nodes.empty() || (names_.is_simulated && has_work() && !do_steps_share_work());
    if (!file_.is_judged) refuse();
    if (!in_.problems().empty()) return;
    if (!file_.nodes.empty() && !has_own_links()) file_.steps.push_back(link_contacts(file_));
    if (rules_.domain && !file_.is_judged) add_domain();
    const auto schedule = read_schedule();
    if (has_default_timeout() && schedule) file_.timeout += schedule->timeout;
    const auto is_beside = schedule && steps_begin_with_faults();
    file_.steps_begin_with_faults = is_beside;
    if (is_beside) names_.backgrounds.push_back(schedule->name);
    auto own = read_own_steps();
    auto rest = own.begin();
    if (is_beside) {
      for (; rest != own.end() && set_up_steps.contains(rest->kind); ++rest) file_.steps.push_back(*rest);
      file_.steps.push_back({schedule->name, "background", 0, schedule->timeout, {}, {*schedule}});
      for (; rest != own.end(); ++rest) file_.steps.push_back(*rest);
      for (auto& step : file_.steps) // it waits for the schedule, too
        if (step.kind == "join") step.timeout += schedule->timeout;
      file_.steps.push_back({"the faults end", "join", 0, schedule->timeout, {}, {}, false, {schedule->name}});
    } else if (schedule) {
      file_.steps.push_back(*schedule);
    }
    add_checks();
    file_.steps.insert(file_.steps.end(), rest, own.end());
  }

private:
  /// Light nodes have no use for "timeout_s", which a file may have for processes.
  bool has_default_timeout() const { return !in_.has("timeout_s") || file_.nodes.empty(); }

  bool has_work() const {
    const auto needs_work = [](const sim::action& a) {
      return is_work(a.what) || a.what == sim::action_kind::byzantine;
    };
    return !rules_.workload.empty() || rules_.domain ||
           std::ranges::count(rules_.faults, sim::fault_kind::byzantine, &sim::fault_rule::what) > 0 ||
           (file_.schedule && std::ranges::any_of(*file_.schedule, needs_work));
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
    const auto are_idle = has_faults(file_) && rules_.workload.empty() && !steps.empty() && !in_.has("steps_begin");
    const auto is_beside = are_idle ? has_step(steps, "load") : in_.text("steps_begin") == "with_faults";
    if (are_idle && !is_beside)
      file_.notes.emplace_back(
          "the faults end before the steps begin; with \"steps_begin\": \"with_faults\" they overlap");
    return is_beside;
  }

  void add_checks() {
    if (file_.is_judged) {
      const milliseconds timeout{rules_.converge_ms};
      if (has_default_timeout()) file_.timeout += timeout;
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
      if (f.what == sim::fault_kind::faulty && f.count == 0) continue;
      const auto place = "faults[" + std::to_string(i) + "].";
      const auto cuts = f.what == sim::fault_kind::partition || f.what == sim::fault_kind::clog;
      const auto works_anywhere = f.what == sim::fault_kind::crash || f.what == sim::fault_kind::pause ||
                                  f.what == sim::fault_kind::loss || cuts;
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
    file_.actions = file_.schedule ? *file_.schedule : sim::plan(rules_, file_.seed.value_or(1));
    if (!file_.is_judged) // all have joined at the start
      std::erase_if(file_.actions, [](const sim::action& a) { return a.what == sim::action_kind::enter; });
    std::vector<scenario_step> work;
    for (const auto& a : file_.actions) {
      if (!in_.problems().empty()) return std::nullopt;
      if (a.what >= sim::action_kind::clog && (a.a == sim::any_node || a.b == sim::any_node))
        in_.problem("schedule", "\"" + std::string{to_string(a.what)} + "\" needs a node, found \"any\"");
      else if (!is_possible(a))
        refuse("schedule", to_string(a.what));
      else if (is_work(a.what) && !file_.is_judged)
        work.push_back(read(step_for(a)));
    }
    if (file_.actions.empty() && !file_.is_judged && !has_faults(file_)) return std::nullopt;
    return schedule_step(file_, std::move(work), names_.is_simulated);
  }

  bool is_possible(const sim::action& a) const {
    using enum sim::action_kind;
    if (a.what == leave || a.what == expel || a.what == byzantine) return file_.is_judged;
    if (a.what == clog || (a.what == block && a.flag)) return file_.network != network_kind::loopback;
    return names_.is_simulated || is_work(a.what) || a.what == block || a.what == crash || a.what == pause ||
           a.what == loss;
  }

  json step_for(const sim::action& a) const {
    const auto node = sim::node_name(rules_, a.a), to = sim::node_name(rules_, a.b);
    if (a.what == sim::action_kind::publish)
      return {{"do", "topic_publish"}, {"topic", rules_.topics[a.x].name}, {"node", node}, {"bytes", a.y}};
    if (a.what == sim::action_kind::send) {
      const auto body = json::array({std::string(a.x, 'x')});
      return {{"do", "call"}, {"from", node},   {"to", to + "/echo"}, {"protocol", "echo/1.0"},
              {"body", body}, {"expect", body}, {"reliable", a.flag}, {"timeout_s", 1 + a.y / 1000}};
    }
    json step{{"do", "domain_do"}, {"domain", domain_name}, {"node", node}, {"action", to_string(a.what)}};
    if (a.what == sim::action_kind::put)
      step.update({{"key", "k" + std::to_string(a.x)}, {"value", std::to_string(a.at)}});
    if (a.what == sim::action_kind::promote) step.update({{"member", to}, {"level", a.x}});
    return step;
  }

  object_reader& in_;
  scenario_file& file_;
  const sim::scenario& rules_;
  scenario_names& names_;
  std::vector<std::string> members_;
};

} // namespace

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
