// The channel of hanse::remoting: a message becomes a frame in the session with its receiver's node.
//
// That works if both nodes have the module, and the receiver is a plain actor or an engine that is not durable. A
// handle that has come in a session usually knows that. Any other asks with its first message:
//
//   unknown --seek--> seeking --> bound      all its messages go through one session, and it ends with that session
//      ^                 |------> by_posts   the receiver has no session, so its messages are reliable posts
//      `--- not reached -'
//
// Invariants:
// - `bound` and `by_posts` are final. So a handle never has messages on two ways at once.
// - While a handle seeks, it holds back all messages to its receiver's node, also those of other handles. CAF's
//   programs rely on the order of one sender's messages to different actors of a node.
#pragma once

#include "hanse/actors/engine/handles/channel_factory.hpp"
#include "hanse/actors/engine/posts/post_channel.hpp"
#include "hanse/actors/engine/sessions/session.hpp"

namespace hanse::internal {

class session_factory;

class session_channel final : public channel {
public:
  /// `node` is that of the receiver, or the receiver itself if its node is unknown. `introducer` is the session in
  /// which the handle has come, if any.
  session_channel(session_factory& factory, const remote_actor& proxy, const identity& node,
                  std::weak_ptr<session> introducer, std::shared_ptr<post_channel::receiver_state> of_posts);

  /// Null if the proxy has another kind of channel.
  static session_channel* of(const remote_actor& proxy) noexcept;

  bool send(remote_actor& to, outgoing&& message, compat::host_type* host) override;
  session* connected() const noexcept override { return state_ == state::bound ? session_.get() : nullptr; }
  bool awaits_way() const noexcept override { return awaits_way_; }
  caf::error translate(remote_actor& to, caf::error why, request_outcome outcome) const override;
  void receiver_has_called() noexcept override { posts_.receiver_has_called(); }
  void receiver_may_have_changed() noexcept override { posts_.receiver_may_have_changed(); }

  bool is_unknown() const noexcept { return state_ == state::unknown; }
  bool uses_posts() const noexcept { return state_ == state::by_posts; }
  bool has_own_introducer() const;

  /// Binds the handle unless it is seeking or has found its way. Returns whether it did.
  bool offer(const table_lock&, std::shared_ptr<session> found);

  /// Begins to find the way, unless that has been done.
  void seek(remote_actor& to, compat::host_type* host);

private:
  enum class state : std::uint8_t { unknown, seeking, by_posts, bound };

  bool has_found_way() const noexcept { return state_ >= state::by_posts; }
  bool send_now(remote_actor& to, outgoing&& message, compat::host_type* host);
  void send_later(remote_actor& to, outgoing message, compat::host_type* host);
  void probe(remote_actor& to, compat::host_type* host);
  void decide(remote_actor& to, std::shared_ptr<session> found, compat::host_type* host);
  void end_seeking(state result, compat::host_type* host);

  session_factory& factory_;
  const identity node_;
  const std::weak_ptr<session> introducer_;
  post_channel posts_; ///< for its probes, and for all messages if the receiver has no session
  /// That of the node, which keeps the order with other handles. An engine that its node denies may take seconds to
  /// find, so its messages move on to `own_queue_`, where they hold up nobody else.
  const std::shared_ptr<hold_back_queue> node_queue_;
  hold_back_queue own_queue_;
  bool blocks_node_queue_ = false; ///< belongs to the thread that seeks
  std::atomic<bool> awaits_way_{false};

  // The lock of the handle_table guards the steps away from `unknown`, and `failure_`.
  std::atomic<state> state_{state::unknown};
  std::shared_ptr<session> session_; ///< is set before `state_`
  caf::error failure_;               ///< of the last search
};

} // namespace hanse::internal
