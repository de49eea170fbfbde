// How one handle finds out whether its messages go through a session. They do if both nodes have hanse::remoting, and
// the receiver is a plain actor or an engine that is not durable. Otherwise they go *apart*, as reliable messages.
#pragma once

#include "hanse/actors/engine/internal/session.hpp"

namespace hanse::internal {

class handle_table;
class remote_actor;

/// Thread-safe.
class session_way {
public:
  /// `host` is the node of the receiver, or the receiver itself if its node is unknown. `introducer` is the session in
  /// which the handle has come, if any.
  session_way(handle_table& table, remote_actor& handle, const identity& host, std::weak_ptr<session> introducer);

  /// Null unless the handle is known to use one. It never changes afterwards.
  session* in_session() const noexcept { return state_ == state::bound ? session_.get() : nullptr; }
  bool is_apart() const noexcept { return state_ == state::apart; }
  bool is_unknown() const noexcept { return state_ == state::unknown; }
  bool has_own_introducer() const;

  /// Binds the handle unless it is seeking or has found its way. Returns whether it did.
  bool offer(std::shared_ptr<session> found);

  /// Begins to find the way, unless that has been done.
  void seek(compat::host_type* host);

  /// Whether a message must go to `in_turn`, because it cannot leave now.
  bool must_wait() const noexcept {
    return state_ < state::apart || shared_line_->is_blocked() || own_line_.is_blocked();
  }

  /// Calls `send` when the way is known, and earlier messages have left. Its error says that the way was not found.
  void in_turn(std::function<void(const caf::error&, compat::host_type*)> send, compat::host_type* host);

private:
  enum class state : std::uint8_t { unknown, sought, apart, bound };

  void probe(compat::host_type* host);
  void decide(std::shared_ptr<session> found, compat::host_type* host);
  void finish(state result, compat::host_type* host);
  void leave_shared_line(compat::host_type* host);

  handle_table& table_;
  remote_actor& handle_; ///< owns this object
  const identity host_;
  const std::weak_ptr<session> introducer_;
  /// That of the host, which keeps the order with other handles. An engine that its host denies may take seconds to
  /// find, so its messages move on to `own_line_`, where they hold up nobody else.
  const std::shared_ptr<waiting_line> shared_line_;
  waiting_line own_line_;
  bool blocks_shared_line_ = false;
  std::atomic<state> state_{state::unknown};
  std::shared_ptr<session> session_; ///< is set before `state_`
  std::mutex mutex_;                 ///< guards `failure_`, and the steps away from `unknown`
  caf::error failure_;
};

} // namespace hanse::internal
