#include "hanse/lab/platforms/link_plan.hpp"

#include "hanse/lab/plan/links.hpp"
#include "hanse/lab/plan/plan.hpp"

#include <algorithm>
#include <iterator>

namespace hanse::app {

/// Datagrams pass no link, and the runner cannot know what the transport of a plug-in sends. A spool needs no network.
std::string obstacle_to_shaping(const scenario_file& plan, const std::vector<std::string>& identities) {
  for (std::size_t i = 0; i < plan.nodes.size(); ++i) {
    const auto& n = plan.nodes[i];
    if (identities[i].empty()) return "the key of " + n.name + " has a passphrase, or another node has the same key";
    for (const auto& address : n.config->value("listen", nlohmann::json::array())) {
      const auto text = address.get<std::string>();
      if (!text.starts_with("tls:") && !text.starts_with("unix:") && !text.starts_with("spool:"))
        return n.name + " listens at " + text + ", and nodes shape only tls:// and unix://";
    }
  }
  return {};
}

link_plan::link_plan(const sim::scenario& s, std::vector<std::string> identities)
    : scenario_(s), names_(sim::node_names(s)), identities_(std::move(identities)) {
  undo_shapes();
}

std::size_t link_plan::index_of(const std::string& node) const {
  return static_cast<std::size_t>(std::ranges::find(names_, node) - names_.begin());
}

link_plan::node_set link_plan::change_all() {
  ++version_;
  return {names_.begin(), names_.end()};
}

link_plan::node_set link_plan::shape(const std::string& node, const sim_path& path) {
  const std::lock_guard lock{mutex_};
  std::ranges::fill(paths_[index_of(node)], path);
  return change_all();
}

link_plan::node_set link_plan::undo_shapes() {
  const std::lock_guard lock{mutex_};
  const sim::link_table table{scenario_, {0, 0}};
  paths_.assign(names_.size(), {});
  for (std::uint32_t to = 0; to < names_.size(); ++to)
    for (std::uint32_t from = 0; from < names_.size(); ++from) paths_[to].push_back(table.between(from, to));
  return change_all();
}

link_plan::node_set link_plan::block(const node_paths& paths) {
  const std::lock_guard lock{mutex_};
  node_paths changed;
  std::ranges::set_symmetric_difference(blocked_, paths, std::inserter(changed, changed.end()));
  blocked_ = paths;
  ++version_;
  node_set ends;
  for (const auto& [from, to] : changed) ends.insert({from, to});
  return ends;
}

link_plan::node_set link_plan::identify(const std::string& node, const std::string& identity) {
  const std::lock_guard lock{mutex_};
  return std::exchange(identities_[index_of(node)], identity) == identity ? node_set{node} : change_all();
}

shaped_way link_plan::way(std::size_t from, std::size_t to) const {
  const auto& p = paths_[to][from];
  return {.latency_ms = {static_cast<double>(p.least_us()) / 1000, static_cast<double>(p.most_us()) / 1000},
          .loss_permille = p.loss_permille,
          .spike_permille = p.spike_permille,
          .bytes_per_second = p.bytes_per_second,
          .spike_ms = p.spike_ms,
          .blocked = blocked_.contains({names_[from], names_[to]})};
}

agent_request link_plan::request_for(const std::string& node) {
  const std::lock_guard lock{mutex_};
  const auto own = index_of(node);
  std::vector<shaped_links> links;
  for (std::size_t other = 0; other < names_.size(); ++other) {
    if (other == own) continue;
    const auto in = way(other, own), out = way(own, other);
    auto alike = std::ranges::find_if(links, [&](const shaped_links& l) { return l.in == in && l.out == out; });
    if (alike == links.end()) alike = links.insert(alike, {.in = in, .out = out});
    if (const auto peer = identity::parse(identities_[other])) alike->peers.push_back(*peer); // see obstacle_to_shaping
  }
  return {.links = std::move(links), .version = version_};
}

} // namespace hanse::app
