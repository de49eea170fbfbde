#include "hanse/lab/cluster/agents.hpp"

namespace hanse::app {
namespace {

/// Returns the identities of the nodes. Those that several nodes share stay empty, because they name no single node.
std::vector<std::string> distinct_identities(const std::vector<node_summary>& nodes) {
  std::vector<std::string> all;
  for (const auto& n : nodes)
    all.push_back(std::ranges::count(nodes, n.identity, &node_summary::identity) == 1 ? n.identity : "");
  return all;
}

expected<checked_testimony> check_testimony_once(cluster& nodes, step_scope& scope) {
  const auto all = nodes.nodes();
  std::vector<std::vector<sim::testimony>> by_node(all.size());
  HANSE_CHECK(run_in_parallel(all.size(), nodes.platform().starts_at_once, [&](std::size_t i) -> expected<unit> {
    HANSE_TRY(const auto file, nodes.platform().fetch_file(testimony_file(all[i].directory), all[i].name, scope));
    HANSE_TRY(by_node[i], read_testimony(file, static_cast<std::uint32_t>(all.size())));
    return ok();
  }));
  checked_testimony heard{checker_for(nodes.plan())};
  sim::hear(heard.judge, by_node);
  for (const auto& a : nodes.plan().actions)
    if (const auto* hit = a.as<sim::interception>(); hit && !hit->aim.round.empty())
      heard.round_fields[hit->aim.round] = 0;
  using enum sim::testimony::kind;
  for (const auto& testimonies : by_node)
    for (const auto& t : testimonies) {
      if (t.what == delivered) ++heard.delivered;
      if (t.what == delivered && t.number < first_probe) ++heard.planned_deliveries;
      if (t.what == hit) (t.text.starts_with('#') ? heard.attack_hits : heard.hits)[t.text] += t.number;
      if (t.what == saw_round) heard.round_fields[t.text] = 1;
    }
  return heard;
}

} // namespace

bool needs_work_engine(const scenario_file& plan) {
  return std::ranges::any_of(plan.actions,
                             [](const sim::action& a) { return is_for_agent(a) && !a.is<sim::interception>(); });
}

expected<unit> give_orders(cluster& nodes, step_scope& scope) {
  const auto& plan = nodes.plan();
  const auto& s = plan.scenario;
  agent_config orders;
  orders.names = node_names(s);
  orders.identities = distinct_identities(nodes.nodes());
  for (const auto& text : plan.named_at_start) {
    const auto place = endpoint::parse(text);
    HANSE_TRY(const auto id, nodes.identity_of(place, scope));
    orders.engines[id] = static_cast<std::uint32_t>(std::ranges::find(orders.names, place.node) - orders.names.begin());
  }
  orders.key_seed = nodes.platform().random().next_u64();
  orders.has_engine = needs_work_engine(plan);
  orders.has_domain = s.domain.has_value();
  if (s.domain) orders.domain = s.domain->name;
  orders.gossip = s.gossip;
  orders.strangers = s.strangers;
  orders.heal_ms = orders.has_engine || s.domain ? s.duration_ms : sim::duration_max_ms;
  orders.converge_ms = s.converge_ms;
  for (const auto& a : plan.actions)
    if (is_for_agent(a) && !a.is_work()) orders.misbehaviour.push_back(a);
  for (; orders.node < orders.names.size(); ++orders.node) {
    orders.sends.clear();
    for (std::size_t i = 0; i < plan.actions.size(); ++i)
      if (const auto* send = plan.actions[i].as<sim::send_work>())
        if (send->node == orders.node || send->reply_permille > 0) orders.sends[i + 1] = plan.actions[i];
    HANSE_CHECK(write_orders(nodes.directory() / orders.names[orders.node], orders));
  }
  return ok();
}

sim::checker checker_for(const scenario_file& plan) {
  sim::checker judge{plan.scenario.node_count()};
  judge.set_names(node_names(plan.scenario));
  judge.expect(plan.scenario.expect);
  if (plan.runs_commands && plan.scenario.expect.empty()) // they may set a disk back, or run a node without its agent
    for (const auto what : {sim::invariant::adverts_monotonic, sim::invariant::no_false_proof}) judge.ignore(what);
  for (const auto& a : plan.actions)
    if (a.is<sim::liar_fault>()) judge.exempt(a.node());
  return judge;
}

expected<unit> verdict_of(const sim::checker& judge) {
  const auto& broken = judge.verdict();
  return broken ? error{errc::bad_value, std::string{to_string(broken->what)} + ": " + broken->text} : ok();
}

/// The nodes write while their files are read, so one file may have an effect whose cause another still lacks. A
/// violation counts when two checks in a row find it. The files only grow, so none can be lost that way.
expected<checked_testimony> check_testimony(cluster& nodes, step_scope& scope) {
  for (std::string before;;) {
    HANSE_TRY(auto heard, check_testimony_once(nodes, scope));
    const auto& broken = heard.judge.verdict();
    if (!broken || std::exchange(before, broken->text) == broken->text || !scope.pause()) return heard;
  }
}

} // namespace hanse::app
