// The network of a cluster: a network namespace for each node, one with a bridge, and links between them. Needs Linux,
// iproute2 and root. All names begin with hanse-cluster-PID. The machine's own network stays as it is.
#pragma once

#include "hanse/lab/platforms/emulated_links.hpp"
#include "hanse/lab/platforms/platform.hpp"

namespace hanse::app {

/// Paths from one node to another, by their names. Namespaces and nodes block single paths.
using node_paths = std::set<std::pair<std::string, std::string>>;

/// Thread-safe after `make`. The destructor removes the namespaces, unless `keep` was called.
class cluster_network {
public:
  /// Removes what killed runs have left, and creates namespaces and links. With `keep`, nodes and network may outlive
  /// this process. Errors, whose detail says what to do: `permission_denied` (not root), `not_found` (no iproute2),
  /// `io_error`.
  static expected<std::unique_ptr<cluster_network>> make(const scenario_file& plan, bool keep);
  ~cluster_network();
  cluster_network(const cluster_network&) = delete;
  cluster_network& operator=(const cluster_network&) = delete;

  /// The node's open network namespace, and its address there.
  int network_of(const std::string& node) const;
  std::string address_of(const std::string& node) const;

  /// Returns "veth" (plain or with netem) or "emulated", and the reason if links cannot be shaped.
  const std::string& links() const noexcept { return links_; }
  const std::string& unshaped_because() const noexcept { return unshaped_; }

  /// Gives all links the paths that the scenario's links and regions say.
  expected<unit> shape_links(const sim::scenario& s);

  /// See `platform`.
  expected<unit> shape(const std::string& node, const sim_path& path);
  expected<unit> block(const node_paths& paths);

  /// Leaves the network to the nodes that keep running, and returns the command that removes it.
  std::string keep();

private:
  struct member {
    std::string name; ///< the node's name
    std::string network;
    std::string address;
    std::string port; ///< the bridge's end of the link
    unique_fd open;
    std::set<std::string> unheard_by = {}; ///< addresses on its bridge that its packets do not reach
  };

  explicit cluster_network(const scenario_file& plan);
  expected<unit> build(const scenario_file& plan, bool keep);
  expected<unit> choose_links(const scenario_file& plan, bool keep);
  expected<unit> make_links();
  std::vector<std::size_t> bridges_for(const node_paths& paths) const;
  const member& find(const std::string& node) const;

  std::mutex mutex_;   ///< for one change at a time
  std::string prefix_; ///< hanse-cluster-PID, the name of the bridge's namespace
  std::vector<member> members_;
  unique_fd bridge_;        ///< its namespace
  std::size_t bridges_ = 1; ///< br0, …: one for each group of a partition; guarded by mutex_
  std::string links_, unshaped_;
  std::unique_ptr<emulated_links> emulated_;
  bool kept_ = false;
};

} // namespace hanse::app
