// The steps that begin an experiment: start_engines, start_nodes for nodes that join late, and the start of programs.
#include "hanse/lab/steps/steps.hpp"

#include "hanse/control/requests/domains.hpp"
#include "hanse/control/requests/nodes.hpp"
#include "hanse/control/requests/topics.hpp"
#include "hanse/lab/plan/plan.hpp"
#include "hanse/text/text_table.hpp"

namespace hanse::app {

using nlohmann::json;

namespace {

/// The request that starts an engine. Each incarnation of each node gets it once, or with `is_once` only the first.
/// Thread-safe.
class start_signal {
public:
  start_signal(std::string engine, std::string protocol, json body, const std::vector<std::string>& nodes, bool is_once)
      : engine_(std::move(engine)), protocol_(std::move(protocol)), body_(std::move(body)), is_once_(is_once) {
    for (const auto& node : nodes) signalled_[node] = 0;
  }

  /// Calls the engine from its own node, so that no link delays the request. Returns whether it has done so.
  expected<bool> give(const std::string& node, step_work& w) {
    const auto before = w.nodes.state_of(node);
    if (!before.running || !claim(node, before.starts)) return false;
    const auto called = call_engine(node, w);
    const auto after = w.nodes.state_of(node);
    if (!after.running || after.starts != before.starts) return false; // the node has ended meanwhile
    if (!called) return error{called.code(), "cannot start " + node + '/' + engine_ + ": " + called.error().detail};
    return true;
  }

private:
  bool claim(const std::string& node, std::uint32_t incarnation) {
    const std::lock_guard lock{mutex_};
    const auto known = signalled_.find(node);
    if (known == signalled_.end() || (is_once_ && known->second != 0)) return false;
    return std::exchange(known->second, incarnation) != incarnation;
  }

  control_result call_engine(const std::string& node, step_work& w) const {
    HANSE_TRY(const auto identity, w.nodes.identity_of({node, engine_}, w.scope));
    HANSE_TRY(const auto body, w.nodes.fill(body_, w.scope));
    return call(w, {node}, identity, protocol_, body);
  }

  const std::string engine_, protocol_;
  const json body_;
  const bool is_once_;
  std::mutex mutex_;
  std::unordered_map<std::string, std::uint32_t> signalled_; ///< the last incarnation, by node
};

/// Returns the nodes whose configurations have an engine. If none has it, a step spawns it, and this returns all.
std::vector<std::string> nodes_with(const std::string& engine, const scenario_file& plan) {
  const auto is_wanted = [&](const json& e) { return e.value("name", "") == engine; };
  std::vector<std::string> names;
  for (const auto& node : plan.nodes)
    if (node.config->contains("engines") && std::ranges::any_of(node.config->at("engines"), is_wanted))
      names.push_back(node.name);
  return names.empty() ? sim::node_names(plan.scenario) : names;
}

step_action start_engines(step_reader& r) {
  const auto engine = r.named("engine", "engine", r.names.engines), protocol = r.in.protocol("protocol");
  const auto body = r.in.required_list("body");
  const auto named = r.nodes();
  const bool is_once = r.in.flag("once");
  r.names.used_engines.insert(engine);
  return [=](step_work& w) -> step_result {
    const auto nodes = named.empty() ? nodes_with(engine, w.nodes.plan()) : named;
    const auto signal = std::make_shared<start_signal>(engine, protocol, body, nodes, is_once);
    w.nodes.after_each_start([signal, &all = w.nodes](const std::string& node, step_scope& scope) -> expected<unit> {
      step_work later{all, scope};
      HANSE_CHECK(signal->give(node, later));
      return ok();
    });
    w.nodes.journal.work_begins();
    const auto first_us = w.nodes.journal.now_us();
    std::atomic<std::int64_t> last_us = first_us;
    std::atomic<std::uint64_t> started = 0;
    HANSE_CHECK(run_in_parallel(nodes.size(), processes_max, [&](std::size_t i) -> expected<unit> {
      step_scope alone{w.scope.deadline, w.scope.abort}; // only the logs of nodes that fail are shown
      step_work one{w.nodes, alone};
      last_us = w.nodes.journal.now_us();
      const auto given = signal->give(nodes[i], one);
      if (!given) w.scope.involve(nodes[i]);
      if (!given) return given.error();
      started += *given ? 1 : 0;
      return ok();
    }));
    if (const auto late_us = last_us - first_us; late_us > 0 && virtual_time::current()) // real time always passes
      w.nodes.journal.note_unjudged("the last engine \"" + engine + "\" has started " +
                                    duration_text(static_cast<std::uint64_t>(late_us)) +
                                    " after the first; let its handler answer at once");
    return step_outcome{started, engine + " on " + std::to_string(started) + " nodes"};
  };
}

/// Gives a node that joins the tickets of its contacts. If it may know only a few, it gets them from among the nodes
/// that were there from the beginning, because two late nodes might otherwise know only each other.
expected<unit> meet_contacts(const std::string& node, step_work& w) {
  const auto& plan = w.nodes.plan();
  if (plan.links_on_use || plan.has_bare_nodes) return ok();
  const bool has_few = plan.scenario.contacts > 0 && plan.late_nodes.size() < plan.nodes.size();
  std::vector<std::string> tickets;
  for (const auto& other : plan.nodes) {
    if (other.name == node || (has_few && plan.late_nodes.contains(other.name))) continue;
    if (auto ticket = w.nodes.tickets.get(other.name)) tickets.push_back(*std::move(ticket));
  }
  const auto count = has_few ? std::min<std::size_t>(plan.scenario.contacts, tickets.size()) : tickets.size();
  for (std::size_t i = 0; i < count; ++i) {
    std::swap(tickets[i], tickets[i + w.nodes.random_below(tickets.size() - i)]);
    const auto added = w.nodes.ask(node, add_request{tickets[i]}, w.scope);
    if (!added && w.nodes.state_of(node).running) return added.error();
  }
  return ok();
}

step_action start_nodes(step_reader& r) {
  const auto nodes = r.required_nodes();
  const milliseconds period{r.in.number("over_ms", 0, sim::duration_max_ms, 0)};
  if (!r.in.has("timeout_s")) r.step.timeout += period;
  if (const auto* s = r.names.scenario; s && (s->domain || !s->workload.empty()))
    r.in.problem("do",
                 R"("workload" and "domain" need all nodes from the start; "domain.enter_ms" lets them join late)");
  const auto twice = std::ranges::find_if(nodes, [&](const auto& n) { return !r.names.late_nodes.insert(n).second; });
  if (twice != nodes.end()) r.in.problem("", *twice + R"( can join only once; the step "restart" starts it again)");
  return [=](step_work& w) -> step_result {
    std::vector<std::pair<steady_time, std::string>> arrivals;
    for (const auto begin = steady_now(); const auto& node : nodes) {
      const milliseconds delay{w.nodes.random_below(static_cast<std::uint64_t>(period.count()) + 1)};
      arrivals.emplace_back(begin + delay, node);
    }
    std::ranges::sort(arrivals);
    HANSE_CHECK(run_in_parallel(arrivals.size(), nodes_at_once, [&](std::size_t i) -> expected<unit> {
      const auto& node = arrivals[i].second;
      HANSE_CHECK(wait_for(std::chrono::ceil<milliseconds>(arrivals[i].first - steady_now()), w));
      step_scope alone{w.scope.deadline, w.scope.abort};
      step_work one{w.nodes, alone};
      auto started = w.nodes.start(node, alone, [&] { return meet_contacts(node, one); });
      if (!started) w.scope.involve(node);
      return started;
    }));
    return step_outcome{nodes.size(), std::to_string(nodes.size()) + " nodes have joined"};
  };
}

/// Names a node that lacks a topic which another member of the topic's domain has, or returns an empty text.
expected<std::string> unspread_topic(step_work& w) {
  std::map<identity, std::set<identity>> topics_of_domain;
  std::map<std::string, std::set<identity>> known;
  for (const auto& node : w.nodes.plan().nodes) {
    if (!w.nodes.state_of(node.name).running) continue;
    HANSE_TRY(const auto listed, w.nodes.ask(node.name, topic_list_request{}, w.scope));
    auto& own = known[node.name];
    for (const auto& topic : listed.topics) {
      own.insert(topic.topic);
      topics_of_domain[topic.domain].insert(topic.topic);
    }
  }
  for (const auto& [node, own] : known) {
    HANSE_TRY(const auto status, w.nodes.ask(node, domain_status_request{}, w.scope));
    for (const auto& d : status.domains)
      if (d.role == "member" && !std::ranges::includes(own, topics_of_domain[d.domain]))
        return node + " does not know all topics of " + d.name;
  }
  return std::string{};
}

step_result start_programs(step_work& w) {
  HANSE_CHECK(wait_until(w, [&w] { return unspread_topic(w); }));
  HANSE_CHECK(w.nodes.start_programs(w.scope));
  return step_outcome{1, "all ready"};
}

} // namespace

void start_programs_after_set_up(scenario_file& f) {
  const auto end = std::ranges::find_if_not(f.steps, is_set_up_step, &scenario_step::kind);
  const auto makes_domain = [](const scenario_step& step) { return step.kind == "domain_create"; };
  f.programs_wait = runs_programs(f) && std::any_of(f.steps.begin(), end, makes_domain);
  if (f.programs_wait)
    f.steps.insert(
        end, {"start the programs", "start_programs", 0, scenario_step{}.timeout + f.ready_timeout, start_programs});
}

step_kinds start_steps() {
  return {{"start_engines",
           {start_engines,
            "Calls an engine on all nodes at one instant, and again after each restart unless `once` is set."}},
          {"start_nodes", {start_nodes, "Starts nodes that have not started with the others."}}};
}

} // namespace hanse::app
