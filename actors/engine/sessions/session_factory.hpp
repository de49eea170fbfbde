// The channel_factory of a node with hanse::remoting. It gives a session_channel to each proxy that could use a
// session, and ends those proxies when their session says so.
//
// The peer of a session reports the end of a reference unasked. For an engine it needs a `watch` frame, which the
// factory sends when the first proxy of that engine is bound to the session.
#pragma once

#include "hanse/actors/engine/handles/proxy_context.hpp"
#include "hanse/actors/engine/posts/post_factory.hpp"
#include "hanse/actors/engine/sessions/session_table.hpp"

namespace hanse::internal {

class session_factory final : public channel_factory {
public:
  /// `context` owns the factory.
  session_factory(proxy_context& context, const node_core& core, own_system own, std::size_t memory_bytes);

  std::unique_ptr<channel> open(const table_lock& lock, remote_actor& proxy, const identity& host,
                                const handle_origin& origin) override;
  bool fits(const remote_actor& proxy, const handle_origin& origin) const override;
  bool can_connect(const remote_actor& proxy, bool is_reached) const override;
  void connect(remote_actor& proxy) override;
  void send_notice(const identity& node, bytes body) override;
  void send_down(const identity& node, const reference& ref, const caf::error& reason) override;
  bool accepts_connections() const noexcept override { return true; }
  std::shared_ptr<connection> connection_to(const identity& node) override { return sessions.find(node); }
  std::vector<std::shared_ptr<connection>> connections() override;
  bool has_own_peers() const noexcept override { return sessions.has_own_system(); }
  bool is_own(const identity& node) override { return sessions.is_own(node); }
  time_ms measure_lag(time_ms now) override { return sessions.sweep(now); }
  void sweep(const table_lock& lock) override;
  void close() override { sessions.close(nullptr); } ///< the router has done that, unless it has failed

  // --- what sessions and their channels report ---

  void session_has_route(const session& s); ///< its first, or another one
  void engine_has_signed(const identity& engine, const std::shared_ptr<session>& s);
  void note_bound(remote_actor& proxy, session& s, compat::host_type* host);

  /// Ends the proxies of an engine that go through `s`. Returns whether the router need not watch the engine any more.
  bool engine_is_down(const identity& engine, const session& s, const caf::error& reason, compat::host_type* host);

  /// Ends all proxies at the peer. Returns the engines and nodes that the router need not watch any more.
  std::vector<identity> session_has_ended(const session& s, const caf::error& reason, compat::host_type* host);

  session_table sessions;

private:
  bool may_use_session(const remote_actor& proxy, const handle_origin& origin) const;
  void watch_engine(const table_lock&, const identity& engine, session& s);
  bool take_those_in(const table_lock& lock, const session& s, const identity& at, handle_table::handles& ending);

  proxy_context& context_;
  post_factory posts_;
  std::set<std::pair<identity, identity>> watched_engines_; ///< a peer, and an engine with proxies in its session
};

} // namespace hanse::internal
