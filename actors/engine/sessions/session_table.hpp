// The sessions of a node with hanse::remoting, at most one for each peer. The table hands the frames that arrive to
// gateways and handles, and ends sessions.
//
// A session ends when it has no route to its peer (session_routes.hpp), when the peer ends it or begins another, and
// when it exceeds the node's memory. Its handles are down before anything of the next session is delivered, because
// both happen in the router's thread.
#pragma once

#include "hanse/actors/base/internal/router_extension.hpp"
#include "hanse/actors/engine/sessions/own_system.hpp"
#include "hanse/actors/engine/sessions/session_routes.hpp"

namespace hanse::internal {

class proxy_context;

class session_table final : public router_extension {
public:
  /// `factory` owns the table, and hears from it what concerns handles.
  session_table(session_factory& factory, proxy_context& context, const node_core& core, own_system own,
                std::size_t memory_bytes);

  /// Registers the service for session_protocol. `of_references` is the gateway for the frames that name no engine.
  expected<unit> start(const node_core& core, const caf::strong_actor_ptr& of_references);

  // --- for any thread ---

  std::shared_ptr<session> find(const identity& peer);
  /// Returns the session with `peer`. A new one goes through `via`, if that is set. Null if the node stops.
  std::shared_ptr<session> open(const identity& peer, std::shared_ptr<session> via = {});
  std::vector<std::shared_ptr<session>> all();
  std::shared_ptr<hold_back_queue> queue_to(const identity& host);

  bool is_own(const identity& node);
  bool has_own_system() const noexcept { return !own_.is_empty(); }
  void set_spawn_server(caf::strong_actor_ptr spawn_server); ///< the actor that own peers get in their welcome

  /// Lets chunks wait for a silent peer for as long as its link does, which ends after `silence_ms`.
  void set_link_timeout(time_ms silence_ms) { routes.set_link_timeout(silence_ms); }

  /// Returns for how long frames have lately waited in a session, and forgets the queues that nobody uses.
  time_ms sweep(time_ms now);

  const std::shared_ptr<session_resources> resources;

  // --- for the router's thread ---

  session_routes routes;

  void attach(router& of_node) override;
  std::vector<post> take_posts(compat::host_type* host) override;
  void lose(const std::vector<engine_gone>& ends, compat::host_type* host) override;
  void engine_added(const engine_entry& engine) override;
  void engine_restarted(const identity& engine, compat::host_type* host) override;
  void engine_removed(const identity& engine, compat::host_type* host) override;
  bool is_busy() override;
  void close(compat::host_type* host) override;

  // --- for the service ---

  void take(const std::vector<inbound>& chunks, compat::host_type* host);
  void link_changed(const identity& peer);

private:
  using session_ptr = std::shared_ptr<session>;

  /// What only the router's thread knows of a session.
  struct peer_state {
    std::size_t incomplete_bytes = 0;      ///< that are charged
    std::set<identity> watched = {};       ///< engines of this node
    std::set<identity> forwarded_for = {}; ///< the peers for which this node forwards to that one
  };
  /// Messages for one gateway that have come in a row.
  struct message_row {
    caf::strong_actor_ptr gateway;
    std::vector<inbound> messages;
  };

  void take_chunk(const identity& peer, const session_ptr& via, const shared_bytes& wire, compat::host_type* host);
  expected<unit> take_frames(const session_ptr& s, const session_chunk& chunk, compat::host_type* host);
  expected<unit> take_message(const session_ptr& s, session_frame&& frame, message_row& row, compat::host_type* host);
  expected<caf::strong_actor_ptr> gateway_for(const session& s, const session_frame& frame) const;
  expected<unit> take_control(const session_ptr& s, const session_frame& frame, compat::host_type* host);
  expected<unit> take_hello(session& s, const session_frame& frame);
  bool leads_to(session& asker, const identity& destination);
  expected<unit> forward(const session_ptr& s, const session_frame& frame, compat::host_type* host);
  void report_end(session& watcher, const identity& engine, compat::host_type* host) const;
  void tell_watchers(const identity& engine, const std::function<void(session&)>& tell);
  void end(const session_ptr& s, const error& why, bool tells_peer, compat::host_type* host);
  void lose_forwarder(const session_ptr& s, const session_ptr& via, const error& why, bool may_dial,
                      compat::host_type* host);

  session_factory& factory_;
  proxy_context& context_;
  const identity self_;
  const own_system own_;
  caf::weak_actor_ptr gateway_of_references_;

  // Only the router's thread uses these.
  router* router_ = nullptr;
  std::map<identity, peer_state> peers_;
  std::vector<identity> leaving_; ///< removed engines whose last messages may wait in a queue

  checked_mutex mutex_; ///< its holder may lock a session, but never the handle_table
  std::map<identity, session_ptr> sessions_ HANSE_GUARDED_BY(mutex_);
  std::map<identity, std::weak_ptr<hold_back_queue>> queues_ HANSE_GUARDED_BY(mutex_);
  caf::strong_actor_ptr spawn_server_ HANSE_GUARDED_BY(mutex_);
  time_ms lag_ms_ HANSE_GUARDED_BY(mutex_) = 0, lag_until_ms_ HANSE_GUARDED_BY(mutex_) = 0;
  std::atomic<bool> is_closed_ = false; ///< set under the lock, so that no session begins afterwards
};

/// Gives an actor system a `node()` of its own, which its sessions tell their peers.
void name_process(caf::actor_system& system);

} // namespace hanse::internal
