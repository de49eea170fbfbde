// The paths between nodes that shape and block their links themselves, on hosts and wherever namespaces cannot.
// lab/agent/link_shaper.hpp is the nodes' end.
#pragma once

#include "hanse/control/requests/lab.hpp"
#include "hanse/lab/files/scenario_file.hpp"
#include "hanse/lab/platforms/cluster_network.hpp"

#include <mutex>

namespace hanse::app {

/// Returns why the nodes of a scenario cannot shape their links, or an empty text if they can. `identities` are those
/// of `agent_config`.
std::string obstacle_to_shaping(const scenario_file& plan, const std::vector<std::string>& identities);

/// Each function that changes the plan returns the nodes that have to be told. Thread-safe.
class link_plan {
public:
  using node_set = std::set<std::string>;

  /// Begins with the links and regions of the scenario, which must outlive the plan.
  link_plan(const sim::scenario& s, std::vector<std::string> identities);

  /// See `platform`.
  node_set shape(const std::string& node, const sim_path& path);
  node_set undo_shapes();
  node_set block(const node_paths& paths);

  /// Notes the identity with which a node has started. A step may have replaced its key.
  node_set identify(const std::string& node, const std::string& identity);

  /// Returns the request that tells a node all its paths.
  agent_request request_for(const std::string& node);

private:
  std::size_t index_of(const std::string& node) const;
  node_set change_all();
  shaped_way way(std::size_t from, std::size_t to) const;

  const sim::scenario& scenario_;
  const std::vector<std::string> names_;
  std::mutex mutex_; ///< guards the members below
  std::vector<std::string> identities_;
  std::vector<std::vector<sim_path>> paths_; ///< by receiver, then by sender
  node_paths blocked_;
  std::uint64_t version_ = 0; ///< lets a node ignore a request that comes late
};

} // namespace hanse::app
