// The steps that shape links and partition the network. They are skipped if the nodes use this machine's loopback.
#include "hanse/program/cluster/steps/steps.hpp"

#include "hanse/program/base/text_table.hpp"

#include <algorithm>

namespace hanse::app {

namespace {

using node_groups = std::vector<std::vector<std::string>>;

void check_network(step_reader& r) {
  if (r.names.network == network_kind::loopback)
    r.in.problem("do", "this needs a network that is the scenario's own: expected \"network\": \"namespaces\" (or "
                       "\"auto\") beside \"name\"");
}

/// Runs `act` on the cluster's network. Without one, the step is skipped.
template <class F>
step_action on_network(F act) {
  return [act](step_work& w) -> step_result {
    if (auto* network = w.nodes.network()) return act(*network, w);
    return step_outcome{0, w.nodes.network_facts().note, true};
  };
}

step_action shape_link(step_reader& r) {
  check_network(r);
  r.names.shapes_links = true;
  auto nodes = r.nodes();
  if (nodes.empty()) nodes = r.names.nodes;
  const auto path = read_path(r.in);
  return on_network([=](network_control& network, step_work& w) -> step_result {
    if (!w.nodes.network_facts().note.empty()) return step_outcome{0, w.nodes.network_facts().note, true};
    for (const auto& node : nodes) {
      w.scope.involve(node);
      HANSE_CHECK(network.shape(node, path));
    }
    return step_outcome{nodes.size(), joined(nodes)};
  });
}

/// Returns the groups of a partition, without the nodes that no group names.
node_groups read_groups(step_reader& r) {
  node_groups groups;
  for (auto& node : r.nodes()) groups.push_back({node});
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

/// Cuts the network into groups that cannot reach each other. Packets get lost silently.
step_action partition(step_reader& r) {
  check_network(r);
  auto groups = read_groups(r);
  auto rest = r.names.nodes;
  std::vector<std::string> seen;
  for (const auto& group : groups)
    for (const auto& node : group) {
      if (std::ranges::find(seen, node) != seen.end())
        r.in.problem("groups", "\"" + node + "\" is in two groups");
      else if (std::erase(rest, node) == 0)
        r.in.problem("groups", "no node is called \"" + node + "\"" + suggestion(node, r.names.nodes));
      seen.push_back(node);
    }
  if (!rest.empty()) groups.push_back(std::move(rest));
  if (!seen.empty() && groups.size() < 2) r.in.problem("groups", "expected at least two groups of nodes");
  const auto one_way = r.in.flag("one_way");
  return on_network([=, all = r.names.nodes](network_control& network, step_work& w) -> step_result {
    HANSE_CHECK(one_way ? network.partition({all}, groups.front()) : network.partition(groups, {}));
    w.nodes.faults.add("partition");
    if (one_way) return step_outcome{1, "nobody hears " + joined(groups.front())};
    std::string text;
    for (const auto& group : groups) text += (text.empty() ? "" : " | ") + joined(group);
    return step_outcome{groups.size(), text};
  });
}

step_action heal(step_reader& r) {
  check_network(r);
  return on_network([all = r.names.nodes](network_control& network, step_work&) -> step_result {
    HANSE_CHECK(network.partition({all}, {}));
    return step_outcome{1, "all reach all"};
  });
}

} // namespace

step_kinds network_steps() {
  return {{"shape_link", shape_link}, {"partition", partition}, {"heal", heal}};
}

} // namespace hanse::app
