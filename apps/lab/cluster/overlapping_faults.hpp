// Faults that last for a while. Steps, the schedule and the events of engines begin them independently, so a node stays
// down, paused or cut off until the last of them ends.
#pragma once

#include "hanse/lab/files/scenario_file.hpp"
#include "hanse/lab/platforms/platform.hpp"

namespace hanse::app {

class cluster;

/// Returns "a b cannot reach c; c cannot reach a b".
std::string paths_in_words(const node_paths& paths);

/// Returns "a, b | c", or "nobody hears a, b".
std::string sides_in_words(const node_sides& sides);

/// Returns the paths that a partition or a clog blocks. `names` has the nodes.
node_paths paths_of(const std::vector<sim::action>& fault, const std::vector<std::string>& names);

/// Returns "a to all" for a fault of messages.
std::string link_in_words(const sim::action& fault, const std::vector<std::string>& names);

/// A `reboot` is part of another fault, so the report does not count it. Its node may have ended already.
enum class outage_kind : std::uint8_t { crash, stop, pause, reboot };

/// Thread-safe.
class overlapping_faults {
public:
  overlapping_faults(cluster& nodes, const scenario_file& plan);

  /// Kills, stops or pauses a node, unless another outage has done so. `end_outage` must follow, also after an error.
  /// Errors: `not_found` if the node is down for another reason, and those of cluster::end.
  expected<unit> begin_outage(outage_kind kind, const std::string& node, step_scope& scope);
  expected<unit> end_outage(outage_kind kind, const std::string& node, step_scope& scope);

  /// Blocks `paths` in place of those that had this name before. No paths end the fault. `kind` is for the report.
  /// Precondition: the cluster has a network.
  expected<unit> block(const std::string& name, const node_paths& paths, const std::string& kind = "partition");

  /// Works like `block` for the paths between these sides.
  expected<unit> split(const std::string& name, const node_sides& sides);

  /// Returns a name for `block` that no other fault has.
  std::string new_name() { return "#" + std::to_string(++names_); }

private:
  struct outages {
    std::uint32_t count = 0;
    bool has_begun = false; ///< one of them has taken effect
  };
  struct node_outages {
    task_mutex changing;
    outages down, paused; ///< guarded by `changing`
    outages& of(outage_kind kind) { return kind == outage_kind::pause ? paused : down; }
  };

  struct blockage {
    node_paths paths;
    bool loses_messages = false; ///< as a partition does; a clog only delays them
  };

  cluster& cluster_;
  std::map<std::string, node_outages> nodes_; ///< has all nodes from the start
  std::mutex network_mutex_;
  std::map<std::string, blockage> blocked_; ///< by name; guarded by network_mutex_
  std::atomic<std::uint64_t> names_ = 0;
};

} // namespace hanse::app
