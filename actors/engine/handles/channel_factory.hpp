// Gives the proxies of one node their channels, and carries what the handle_table tells other nodes. A node has one
// factory for its whole life: that of posts, or with hanse::remoting that of sessions.
#pragma once

#include "hanse/actors/base/locks.hpp"
#include "hanse/actors/engine/handles/channel.hpp"

namespace hanse::internal {

/// How a handle has come to this node. A handle that has come in a message sends its own messages the same way, so that
/// they keep their order with the answer to that message.
struct handle_origin {
  connection* came_in = nullptr;
  bool needs_router = false; ///< its messages must be posts

  static handle_origin of_message(connection* came_in) { return {came_in, !came_in}; }
};

/// Shows that the caller has the lock of the handle_table.
using table_lock = mutex_lock;

/// Thread-safe. A factory has no lock: the handle_table's guards its state.
class channel_factory {
public:
  virtual ~channel_factory() = default;

  // --- for one proxy ---

  /// Makes the channel of a new proxy. `host` is the actor's node, or the actor's own identity if that is unknown.
  virtual std::unique_ptr<channel> open(const table_lock&, remote_actor& proxy, const identity& host,
                                        const handle_origin& origin) = 0;

  /// Whether an existing proxy sends its messages as a new one of this origin would.
  virtual bool fits(const remote_actor&, const handle_origin&) const { return true; }

  /// Whether a proxy could look for its connection now, although it has nothing to send. `connect` does that.
  virtual bool can_connect(const remote_actor&, bool /* is_reached */) const { return false; }
  virtual void connect(remote_actor&) {}

  // --- for other nodes ---

  /// Sends a `hold` or `release` of references.
  virtual void send_notice(const identity& node, bytes body) = 0;

  /// Ends the handles that `node` has of one of our references.
  virtual void send_down(const identity& node, const reference& ref, const caf::error& reason) = 0;

  virtual bool accepts_connections() const noexcept { return false; }
  virtual std::shared_ptr<connection> connection_to(const identity& /* node */) { return nullptr; }
  virtual std::vector<std::shared_ptr<connection>> connections() { return {}; }

  /// These two follow the setting `hanse.own-peers`.
  virtual bool has_own_peers() const noexcept { return false; }
  virtual bool is_own(const identity& /* node */) { return false; }

  // --- upkeep ---

  /// Returns for how long messages have lately waited before they left.
  virtual time_ms measure_lag(time_ms /* now */) { return 0; }

  virtual void sweep(const table_lock&) = 0; ///< forgets what no proxy needs any more
  virtual void close() {}
};

} // namespace hanse::internal
