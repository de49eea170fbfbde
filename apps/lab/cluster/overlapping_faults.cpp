#include "hanse/lab/cluster/overlapping_faults.hpp"

#include "hanse/lab/cluster/cluster.hpp"
#include "hanse/lab/platforms/simulated_nodes.hpp"
#include "hanse/text/text_table.hpp"

namespace hanse::app {
namespace {

node_paths paths_between(const node_sides& sides) {
  const auto& groups = sides.groups;
  node_paths paths;
  for (std::size_t i = 0; i < (sides.one_way ? 1 : groups.size()); ++i)
    for (const auto& other : groups)
      if (&other != &groups[i])
        for (const auto& from : groups[i])
          for (const auto& to : other) paths.emplace(from, to);
  return paths;
}

} // namespace

std::string sides_in_words(const node_sides& sides) {
  if (sides.one_way) return "nobody hears " + joined(sides.groups.front());
  std::vector<std::string> parts;
  for (const auto& group : sides.groups) parts.push_back(joined(group));
  return joined(parts, " | ");
}

std::string paths_in_words(const node_paths& paths) {
  std::map<std::string, std::vector<std::string>> receivers, senders;
  for (const auto& [from, to] : paths) receivers[from].push_back(to);
  for (const auto& [from, all] : receivers) senders[joined(all, " ")].push_back(from);
  std::vector<std::string> parts;
  for (const auto& [to, all] : senders) parts.push_back(joined(all, " ") + " cannot reach " + to);
  return joined(parts, "; ");
}

node_paths paths_of(const std::vector<sim::action>& fault, const std::vector<std::string>& names) {
  node_paths paths;
  for (const auto& a : fault) {
    paths.emplace(names[a.a], names[a.b]);
    if (a.what == sim::action_kind::block && !a.flag) paths.emplace(names[a.b], names[a.a]);
  }
  return paths;
}

std::string link_in_words(const sim::action& fault, const std::vector<std::string>& names) {
  const auto name_of = [&](std::uint32_t node) { return node < names.size() ? names[node] : "all"; };
  return name_of(fault.a) + " to " + name_of(fault.b);
}

overlapping_faults::overlapping_faults(cluster& nodes, const scenario_file& plan) : cluster_(nodes) {
  for (const auto& n : plan.nodes) nodes_.try_emplace(n.name);
}

expected<unit> overlapping_faults::begin_outage(outage_kind kind, const std::string& node, step_scope& scope) {
  std::lock_guard lock{nodes_.at(node).changing};
  auto& all = nodes_.at(node).of(kind);
  ++all.count;
  if (all.has_begun) return ok();
  if (kind == outage_kind::reboot) cluster_.journal.fault_ends("pause", node);
  HANSE_CHECK(kind == outage_kind::pause ? cluster_.pause(node, true, scope)
              : kind == outage_kind::reboot
                  ? cluster_.platform().end(node, SIGKILL, scope)
                  : cluster_.end(node, kind == outage_kind::crash ? SIGKILL : SIGTERM, scope));
  all.has_begun = true;
  return ok();
}

expected<unit> overlapping_faults::end_outage(outage_kind kind, const std::string& node, step_scope& scope) {
  std::lock_guard lock{nodes_.at(node).changing};
  auto& all = nodes_.at(node).of(kind);
  if (--all.count > 0 || !std::exchange(all.has_begun, false)) return ok();
  const auto runs = cluster_.state_of(node).running; // a crash may have ended a pause, and a step a crash
  const bool is_pause = kind == outage_kind::pause;
  if (runs != is_pause) return ok();
  HANSE_CHECK(is_pause ? cluster_.pause(node, false, scope) : cluster_.start(node, scope));
  cluster_.renew_tickets(node, scope);
  return ok();
}

expected<unit> overlapping_faults::block(const std::string& name, const node_paths& paths, const std::string& kind) {
  std::lock_guard lock{network_mutex_};
  blocked_.erase(name);
  if (cluster_.plan().has_bare_nodes) cluster_.simulation()->split(name, {});
  if (!paths.empty()) blocked_[name] = {paths, kind == "partition"};
  node_paths all, losing;
  for (const auto& [other, fault] : blocked_) {
    all.insert(fault.paths.begin(), fault.paths.end());
    if (fault.loses_messages) losing.insert(fault.paths.begin(), fault.paths.end());
  }
  HANSE_CHECK(cluster_.platform().block(all, losing));
  cluster_.journal.fault_ends(kind, name);
  if (!paths.empty()) cluster_.journal.fault_begins(kind, name, paths_in_words(paths));
  return ok();
}

expected<unit> overlapping_faults::split(const std::string& name, const node_sides& sides) {
  if (!cluster_.plan().has_bare_nodes) return block(name, paths_between(sides));
  HANSE_CHECK(block(name, {}));
  cluster_.simulation()->split(name, sides);
  cluster_.journal.fault_begins("partition", name, sides_in_words(sides));
  return ok();
}

} // namespace hanse::app
