// Steps hold nodes down, paused or cut off independently of each other and of the schedule. So a node stays that way
// until the last of them lets go.
#pragma once

#include "hanse/lab/files/scenario_file.hpp"
#include "hanse/lab/platforms/platform.hpp"

namespace hanse::app {

class cluster;

/// The last three are for a stage, whose runner keeps the record itself. After a `failure`, the node has ended already.
enum class outage_kind : std::uint8_t { crash, stop, pause, unnoted_crash, unnoted_pause, failure };

/// Thread-safe.
class overlapping_faults {
public:
  explicit overlapping_faults(cluster& nodes) : cluster_(nodes) {}

  /// Kills, stops or pauses a node, unless another outage has done so. `end_outage` must follow, also after an error.
  /// Errors: `not_found` if the node is down for another reason, and those of cluster::end.
  expected<unit> begin_outage(outage_kind kind, const std::string& node, step_scope& scope);
  expected<unit> end_outage(outage_kind kind, const std::string& node, step_scope& scope);

  /// Begins a partition in place of the one that had this name, and notes it in the journal. Without sides, it only
  /// ends that one. Precondition: the cluster has a network.
  expected<unit> split(const std::string& name, const sim::named_sides& sides);

  /// The same without the journal.
  expected<unit> block(const std::string& name, const sim::named_sides& sides, bool loses_messages = true);

  /// Returns a name for a partition that no other has.
  std::string new_name() { return "#" + std::to_string(++names_); }

private:
  struct outages {
    std::uint32_t count = 0;
    bool has_begun = false; ///< one of them has taken effect
  };
  struct node_outages {
    task_mutex changing;
    outages down, paused; ///< guarded by `changing`
  };

  node_outages& outages_of(const std::string& node);
  expected<unit> take_out(outage_kind kind, const std::string& node, step_scope& scope);

  cluster& cluster_;
  std::mutex nodes_mutex_;
  std::map<std::string, node_outages> nodes_; ///< none is ever erased; guarded by nodes_mutex_
  std::mutex network_mutex_;
  std::map<std::string, sim::blockage> blocked_; ///< by name; guarded by network_mutex_
  std::atomic<std::uint64_t> names_ = 0;
};

} // namespace hanse::app
