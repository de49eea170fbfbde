// The channel_factory of a node without hanse::remoting. It gives every proxy a post_channel.
#pragma once

#include "hanse/actors/engine/handles/channel_factory.hpp"
#include "hanse/actors/engine/posts/post_channel.hpp"

namespace hanse::internal {

class post_factory final : public channel_factory {
public:
  explicit post_factory(proxy_context& context) : context_(context) {}

  std::unique_ptr<channel> open(const table_lock& lock, remote_actor& proxy, const identity& host,
                                const handle_origin& origin) override;
  void send_notice(const identity& node, bytes body) override;
  void send_down(const identity& node, const reference& ref, const caf::error& reason) override;
  void sweep(const table_lock& lock) override;

  /// Returns the state that a new post_channel of this proxy shares with others.
  std::shared_ptr<post_channel::receiver_state> state_for(const table_lock& lock, const remote_actor& proxy);

private:
  proxy_context& context_; ///< owns this object
  /// Of reliable handles, by their signer and their receiver.
  std::map<std::pair<identity, actor_address>, std::weak_ptr<post_channel::receiver_state>> states_;
};

/// Makes the post that ends the handles which `node` has of a reference of `self`.
post down_post(const identity& self, const identity& node, const reference& ref, const caf::error& reason);

} // namespace hanse::internal
