// The steps that shape links, partition the network, and put nodes behind NATs. The first two kinds are skipped if the
// run leaves them out. Only the simulator has NATs.
#include "hanse/lab/steps/steps.hpp"

#include "hanse/lab/plan/partitions.hpp"
#include "hanse/text/text_table.hpp"

#include <algorithm>

namespace hanse::app {

namespace {

using node_groups = std::vector<std::vector<std::string>>;

/// Begins a partition, which its holder can end later.
using partition_maker = std::function<step_result(sim::holder, step_work&)>;

void check_network(step_reader& r) {
  if (r.names.network == network_kind::loopback)
    r.in.problem("do", "this needs a network that is the scenario's own: expected \"network\": \"namespaces\" (or "
                       "\"auto\") beside \"name\"");
}

/// Runs `act` on the cluster's network. Without one, the step is skipped.
template <class F>
step_action on_network(F act) {
  return [act](step_work& w) -> step_result {
    if (w.nodes.platform().controls_network()) return act(w);
    return step_outcome{0, w.nodes.platform().network.note, true};
  };
}

step_action shape_link(step_reader& r) {
  check_network(r);
  r.names.shapes_links = true;
  auto nodes = r.nodes();
  if (nodes.empty()) nodes = r.names.nodes;
  const auto path = read_path(r.in);
  if (r.names.has_latencies && path != sim_path{0, 0} && !r.in.has("latency_ms"))
    r.names.notes.emplace(R"(a step shape_link has no "latency_ms", and so resets the latency of its nodes to 0)");
  r.names.has_spikes |= path.spike_permille > 0;
  return on_network([=](step_work& w) -> step_result {
    if (!w.nodes.platform().network.note.empty()) return step_outcome{0, w.nodes.platform().network.note, true};
    for (const auto& node : nodes) {
      w.scope.involve(node);
      HANSE_CHECK(w.nodes.platform().shape(node, path));
    }
    return step_outcome{nodes.size(), joined(nodes)};
  });
}

/// Returns the groups of a partition, without the nodes that no group names.
node_groups read_groups(step_reader& r) {
  node_groups groups;
  for (auto& node : r.nodes(true)) groups.push_back({node});
  if (!groups.empty()) return groups;
  constexpr const char* form = "lists of nodes, such as [[\"a\", \"b\"], [\"c\"]]";
  const auto* value = r.in.require("groups", form);
  if (!value) return groups;
  try {
    groups = value->get<node_groups>();
  } catch (const nlohmann::json::exception&) {
    r.in.problem("groups", std::string{"expected "} + form + ", found " + describe(*value));
  }
  return groups;
}

void check_groups(step_reader& r, const node_groups& groups) {
  std::set<std::string> seen;
  for (const auto& group : groups)
    for (const auto& node : group) {
      if (!seen.insert(node).second) r.in.problem("groups", "\"" + node + "\" is in two groups");
      if (!node.starts_with(sim::last_reporter_prefix)) r.check("groups", "node", r.names.nodes, node);
      if (node.empty()) r.in.problem("groups", "expected the name of a node");
    }
  if (groups.size() == 1 && seen.size() == r.names.nodes.size())
    r.in.problem("groups", "expected at least two groups of nodes");
  if (seen.empty() && r.in.has("groups")) r.in.problem("groups", "expected at least one node");
}

/// Adds a group with the nodes of `all` that are in no group yet. "last:EVENT" may have chosen a node that another
/// group names. Such a node stays only in the earlier of the two groups.
void add_remaining_nodes(node_groups& groups, std::vector<std::string> all) {
  std::set<std::string> seen;
  groups.push_back(std::move(all));
  for (auto& group : groups) std::erase_if(group, [&](const std::string& node) { return !seen.insert(node).second; });
  if (groups.back().empty()) groups.pop_back();
}

/// Reads a partition with "mode". Without "node", the subject is a seeded node.
partition_maker read_shape(step_reader& r) {
  const auto word = r.in.choice("mode", {"one", "majority", "bridge", "ring"});
  const auto& words = sim::words<sim::partition_mode>;
  const auto mode = static_cast<sim::partition_mode>(std::ranges::find(words, word) - words.begin());
  if (r.names.nodes.size() < sim::nodes_needed(mode))
    r.in.problem("mode", "this shape needs at least " + std::to_string(sim::nodes_needed(mode)) + " nodes");
  const auto place = r.in.has("node") ? r.place_to_choose("node") : endpoint{"*"};
  return [=](sim::holder by, step_work& w) -> step_result {
    HANSE_TRY(const auto subject, w.nodes.choose(place, w.scope));
    HANSE_CHECK(w.nodes.split(w.nodes.partition_around(subject.node, mode), w.scope, by));
    step_outcome outcome;
    outcome.detail = word + " around " + subject.node;
    return outcome;
  };
}

partition_maker read_sides(step_reader& r) {
  const auto named = read_groups(r);
  check_groups(r, named);
  const auto one_way = r.in.flag("one_way");
  return [=, all = r.names.nodes](sim::holder by, step_work& w) -> step_result {
    sim::named_sides sides{.one_way = one_way};
    for (const auto& group : named) {
      HANSE_TRY(sides.groups.emplace_back(), choose_nodes(group, w));
    }
    add_remaining_nodes(sides.groups, all);
    HANSE_CHECK(w.nodes.split(sides, w.scope, by));
    return step_outcome{one_way ? 1 : sides.groups.size(), in_words(sides)};
  };
}

/// Blocks paths between nodes. Packets get lost silently.
step_action partition(step_reader& r) {
  check_network(r);
  const auto begin = r.in.has("mode") ? read_shape(r) : read_sides(r);
  const auto length = r.length();
  return on_network([=](step_work& w) -> step_result {
    if (length.count() == 0) return begin(sim::holder::lasting, w);
    const auto by = w.nodes.new_holder();
    auto outcome = begin(by, w);
    if (!outcome) return outcome;
    const auto waited = wait_for(length, w);
    HANSE_CHECK(w.nodes.split({}, w.scope, by));
    HANSE_CHECK(waited);
    return outcome;
  });
}

step_action heal(step_reader& r) {
  check_network(r);
  return on_network([](step_work& w) -> step_result {
    HANSE_CHECK(w.nodes.split({}, w.scope));
    return step_outcome{1, "all reach all"};
  });
}

/// Reads the nodes of a step about NATs, and returns what calls `act` for each of them.
template <class F>
step_action at_nats(step_reader& r, F act) {
  if (!r.names.is_simulated) r.in.problem("do", "only the simulator has NATs; use `hanse sim run`");
  return at_nodes(r, [act](const std::string& node, step_work& w) {
    act(w.nodes, node);
    return ok();
  });
}

step_action set_nat(step_reader& r) {
  const auto is_behind = r.in.flag("behind", true);
  return at_nats(r, [is_behind](cluster& all, const std::string& node) { all.platform().set_nat(node, is_behind); });
}

step_action forget_mappings(step_reader& r) {
  return at_nats(r, [](cluster& all, const std::string& node) {
    all.platform().forget_mappings(node);
    all.journal.fault_begins("forget_mappings", node);
    all.journal.fault_ends("forget_mappings", node);
  });
}

} // namespace

step_kinds network_steps() {
  return {
      {"shape_link", {shape_link, "Sets what the links of nodes are like from now on."}},
      {"partition", {partition, "Cuts the network into groups."}},
      {"nat", {set_nat, "Puts each of these nodes behind a NAT of its own."}},
      {"forget_mappings", {forget_mappings, "Makes the NATs of nodes forget the connections that these have dialled."}},
      {"heal", {heal, "Ends the partition."}}};
}

} // namespace hanse::app
