// The actors that monitor a node, as `monitor(handle.node())` asks. A node is down when its representative is
// (engine/internal/handle_table.hpp).
#pragma once

#include "hanse/actors/base/caf_compat.hpp"
#include "hanse/actors/base/locks.hpp"

#include <map>

namespace hanse::internal {

/// Thread-safe.
class node_monitors : public std::enable_shared_from_this<node_monitors> {
public:
  /// `representative` is null if the node has gone, and then the monitor fires at once.
  void add(const caf::node_id& node, const caf::strong_actor_ptr& representative, const caf::actor_addr& observer);
  void remove(const caf::node_id& node, const caf::actor_addr& observer);

private:
  void report_down(const caf::node_id& node, const caf::error& reason);

  checked_mutex mutex_;
  std::map<caf::node_id, std::vector<caf::actor_addr>> observers_ HANSE_GUARDED_BY(mutex_);
};

} // namespace hanse::internal
