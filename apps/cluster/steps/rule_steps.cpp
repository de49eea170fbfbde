// Turns the rules of a scenario into steps for real nodes, as the simulator does in virtual time. The nodes learn of
// each other, join the domain and subscribe. Then each action happens at its time. In the end, all must agree.
#include "hanse/apps/cluster/steps/steps.hpp"

#include <algorithm>

namespace hanse::app {

using nlohmann::json;

namespace {

constexpr std::size_t actions_at_once = 32; // a node accepts 16 clients at its control socket
constexpr milliseconds after_schedule{60'000};
constexpr const char* domain_name = "domain";
const std::set<std::string> fault_steps{"kill", "restart", "pause", "resume", "partition", "heal"};

struct timed_step {
  milliseconds at;
  scenario_step step;
};

/// Performs each step at its time. A wrong answer ends the schedule at once. Other failures do so only if there are no
/// faults that could be the reason.
step_result play(const std::vector<timed_step>& steps, bool has_faults, step_work& w) {
  const auto begin = steady_now();
  std::atomic<std::size_t> next[2] = {0, 0}; // faults have their own task, because work may wait until one ends
  std::mutex mutex;
  std::size_t failed = 0;
  std::optional<error> first, wrong;
  run_tasks(1 + std::min(actions_at_once, steps.size()), [&](std::size_t task) {
    for (auto i = next[task == 0]++; i < steps.size(); i = next[task == 0]++) {
      const auto& [at, step] = steps[i];
      if (fault_steps.contains(step.kind) != (task == 0)) continue;
      if (w.scope.abort.wait_until(std::min(begin + at, w.scope.deadline)) || steady_now() >= w.scope.deadline) return;
      step_scope scope{std::min(w.scope.deadline, steady_now() + step.timeout), w.scope.abort};
      step_work alone{w.nodes, scope};
      const auto done = perform(step, alone);
      if (done) continue;
      std::lock_guard lock{mutex};
      ++failed;
      const error why{done.code(), step.name + " after " + std::to_string(at.count()) + " ms: " + done.error().detail};
      if (!first) first = why;
      if (!wrong && (done.code() == errc::bad_value || !has_faults)) wrong = why;
      if (wrong) next[0] = next[1] = steps.size();
    }
  });
  if (w.scope.abort.is_set()) return errc::cancelled;
  if (wrong) return *wrong;
  return step_outcome{steps.size() - failed,
                      failed == 0 ? "" : std::to_string(failed) + " failed under faults, first " + to_string(*first)};
}

class rule_reader {
public:
  rule_reader(object_reader& in, scenario_file& f, scenario_names& names)
      : in_(in), file_(f), rules_(f.scenario), names_(names) {}

  void run() {
    refuse();
    if (!in_.problems().empty()) return;
    add({{"do", "add"}, {"name", "exchange tickets"}, {"shape", rules_.contacts == 0 ? "mesh" : "ring"}});
    if (rules_.domain) add_domain();
    add_schedule();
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

private:
  void refuse(const std::string& place, std::string_view what) {
    in_.problem(place,
                "processes cannot do \"" + std::string{what} + "\" yet; `hanse sim run` can, in a file without steps");
  }

  void refuse() {
    for (std::size_t i = 0; i < rules_.workload.size(); ++i)
      if (const auto what = rules_.workload[i].what; what == sim::work_kind::leave || what == sim::work_kind::expel)
        refuse("workload[" + std::to_string(i) + "].do", to_string(what));
    for (std::size_t i = 0; i < rules_.faults.size(); ++i) {
      const auto& f = rules_.faults[i];
      const auto place = "faults[" + std::to_string(i) + "].";
      if (f.what != sim::fault_kind::crash && f.what != sim::fault_kind::pause && f.what != sim::fault_kind::partition)
        refuse(place + "do", to_string(f.what));
      if (f.mode == sim::partition_mode::asymmetric) refuse(place + "mode", to_string(f.mode));
      if (f.what == sim::fault_kind::partition && file_.network == network_kind::loopback)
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

  void add_schedule() {
    const auto schedule = file_.schedule ? *file_.schedule : sim::plan(rules_, file_.seed.value_or(1));
    for (const auto& a : schedule) translate(a);
    for (const auto& [when, part] : parts_) {
      at(when.first, {{"do", "partition"}, {"groups", json::array({part})}});
      at(when.second, {{"do", "heal"}});
    }
    std::ranges::stable_sort(timed_, {}, &timed_step::at);
    if (timed_.empty()) return;
    const auto end = timed_.back().at;
    file_.steps.push_back(
        {"work and faults", "schedule", 0, end + after_schedule,
         [steps = std::move(timed_), faults = has_faults_](step_work& w) { return play(steps, faults, w); }});
  }

  void at(time_ms when, json step) { timed_.push_back({milliseconds{when}, read(std::move(step))}); }

  void translate(const sim::action& a) {
    using kind = sim::action_kind;
    const auto node = sim::node_name(rules_, a.a), to = sim::node_name(rules_, a.b);
    const auto domain_do = [&](json more) {
      json step{{"do", "domain_do"}, {"domain", domain_name}, {"node", node}, {"action", to_string(a.what)}};
      step.update(more);
      at(a.at, std::move(step));
    };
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
      at(a.at, {{"do", "kill"}, {"node", node}});
      return at(a.at + a.y, {{"do", "restart"}, {"node", node}});
    case kind::pause:
      at(a.at, {{"do", "pause"}, {"node", node}});
      return at(a.y, {{"do", "resume"}, {"node", node}});
    case kind::block:
      if (auto& part = parts_[{a.at, a.y}]; std::ranges::find(part, node) == part.end()) part.push_back(node);
      if (!a.flag) return;
      break;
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
  std::map<std::pair<time_ms, time_ms>, std::vector<std::string>> parts_; ///< nodes that are cut off, by begin and end
  bool has_faults_ = false;
};

} // namespace

void add_rule_steps(object_reader& in, scenario_file& f, scenario_names& names) {
  rule_reader{in, f, names}.run();
}

} // namespace hanse::app
