// The steps that shape links, partition the network, and put nodes behind NATs. The first two kinds are skipped if the
// run leaves them out. Only the simulator has NATs.
#include "hanse/lab/steps/steps.hpp"

#include "hanse/common/base/text_table.hpp"
#include "hanse/lab/plan/partitions.hpp"
#include "hanse/lab/platforms/simulated_nodes.hpp"

#include <algorithm>

namespace hanse::app {

namespace {

using node_groups = std::vector<std::vector<std::string>>;

/// Finds the paths of a partition when it begins, and describes them in the outcome.
using path_finder = std::function<expected<node_paths>(step_work&, step_outcome&)>;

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

/// Returns the paths that lead out of each group, or only out of the first. Adds a group for the rest of `all`.
node_paths paths_between(node_groups& groups, const std::vector<std::string>& all, bool one_way) {
  auto rest = all;
  for (auto& group : groups) // a node that is named and also the last to report stays in its first group
    std::erase_if(group, [&](const std::string& node) { return std::erase(rest, node) == 0; });
  if (!rest.empty()) groups.push_back(std::move(rest));
  node_paths paths;
  for (std::size_t i = 0; i < (one_way ? 1 : groups.size()); ++i)
    for (const auto& from : groups[i])
      for (const auto& to : all)
        if (std::ranges::count(groups[i], to) == 0) paths.emplace(from, to);
  return paths;
}

/// Reads a partition with "mode". Without "node", the subject is a seeded node.
path_finder read_shape(step_reader& r) {
  const auto word = r.in.choice("mode", {"one", "majority", "bridge", "ring"});
  const auto& words = sim::words<sim::partition_mode>;
  const auto mode = static_cast<sim::partition_mode>(std::ranges::find(words, word) - words.begin());
  if (r.names.nodes.size() < sim::nodes_needed(mode))
    r.in.problem("mode", "this shape needs at least " + std::to_string(sim::nodes_needed(mode)) + " nodes");
  const auto place = r.in.has("node") ? r.place_to_choose("node") : endpoint{"*"};
  return [=](step_work& w, step_outcome& outcome) -> expected<node_paths> {
    HANSE_TRY(const auto subject, w.nodes.choose(place, w.scope));
    outcome.detail = word + " around " + subject.node;
    return w.nodes.partition_around(subject.node, mode);
  };
}

path_finder read_sides(step_reader& r) {
  const auto named = read_groups(r);
  check_groups(r, named);
  const auto one_way = r.in.flag("one_way");
  return [=, all = r.names.nodes](step_work& w, step_outcome& outcome) -> expected<node_paths> {
    node_groups groups;
    for (const auto& group : named) {
      HANSE_TRY(groups.emplace_back(), choose_nodes(group, w));
    }
    auto paths = paths_between(groups, all, one_way);
    std::vector<std::string> sides;
    for (const auto& group : groups) sides.push_back(joined(group));
    outcome =
        one_way ? step_outcome{1, "nobody hears " + sides.front()} : step_outcome{groups.size(), joined(sides, " | ")};
    return paths;
  };
}

/// Blocks paths between nodes. Packets get lost silently.
step_action partition(step_reader& r) {
  check_network(r);
  const auto find_paths = r.in.has("mode") ? read_shape(r) : read_sides(r);
  const auto length = r.length();
  return on_network([=](step_work& w) -> step_result {
    step_outcome outcome;
    HANSE_TRY(const auto paths, find_paths(w, outcome));
    HANSE_CHECK(length.count() > 0 ? partition_for(length, paths, w) : w.nodes.faults.block(steps_partition, paths));
    return outcome;
  });
}

step_action heal(step_reader& r) {
  check_network(r);
  return on_network([](step_work& w) -> step_result {
    HANSE_CHECK(w.nodes.faults.block(steps_partition, {}));
    return step_outcome{1, "all reach all"};
  });
}

/// Reads the nodes of a step about NATs, and returns what calls `act` for each of them.
template <class F>
step_action at_nats(step_reader& r, F act) {
  if (!r.names.is_simulated) r.in.problem("do", "only the simulator has NATs; use `hanse sim run`");
  return [act, names = r.required_nodes(true)](step_work& w) -> step_result {
    HANSE_TRY(const auto nodes, choose_nodes(names, w));
    for (const auto& node : nodes) act(w.nodes, node);
    return step_outcome{nodes.size(), joined(nodes)};
  };
}

step_action set_nat(step_reader& r) {
  const auto is_behind = r.in.flag("behind", true);
  return at_nats(r, [is_behind](cluster& all, const std::string& node) { all.simulation()->set_nat(node, is_behind); });
}

step_action forget_mappings(step_reader& r) {
  return at_nats(r, [](cluster& all, const std::string& node) {
    all.simulation()->forget_mappings(node);
    all.journal.fault_begins("forget_mappings", node);
    all.journal.fault_ends("forget_mappings", node);
  });
}

} // namespace

expected<unit> partition_for(milliseconds length, const node_paths& paths, step_work& w, const std::string& kind) {
  const auto name = w.nodes.faults.new_name();
  HANSE_CHECK(w.nodes.faults.block(name, paths, kind));
  auto waited = wait_for(length, w);
  HANSE_CHECK(w.nodes.faults.block(name, {}, kind));
  return waited;
}

step_kinds network_steps() {
  return {
      {"shape_link", {shape_link, "Sets what the links of nodes are like from now on."}},
      {"partition", {partition, "Cuts the network into groups."}},
      {"nat", {set_nat, "Puts each of these nodes behind a NAT of its own."}},
      {"forget_mappings", {forget_mappings, "Makes the NATs of nodes forget the connections that these have dialled."}},
      {"heal", {heal, "Ends the partition."}}};
}

} // namespace hanse::app
