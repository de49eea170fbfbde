// Carries the chunks of a node's sessions to their peers: over the direct link while there is one, and otherwise
// through a node that forwards them. Each side chooses for its own chunks, so the two need not agree. This class only
// reports that a session has no route left. The session_table ends it.
//
// Invariants:
// - Each route keeps the order, and a new route begins with the first unconfirmed chunk. So a receiver only ever skips
//   chunks that it has, or that the new route brings again.
// - A side that loses a route sends a chunk on the one that remains. If the peer has ended the session, it refuses that
//   chunk. So a session never lives on at one side alone.
#pragma once

#include "hanse/actors/engine/sessions/session.hpp"

namespace hanse {
class router;
} // namespace hanse

namespace hanse::internal {

class session_factory;

/// It belongs to the router's thread, unless a function says otherwise.
class session_routes {
public:
  using session_ptr = std::shared_ptr<session>;

  session_routes(session_factory& factory, std::shared_ptr<session_resources> resources)
      : factory_(factory), resources_(std::move(resources)) {}

  /// `service` gets the outcomes of chunks for `settle`, and a tick_atom when `end_unless_routed` is due.
  void start(caf::weak_actor_ptr service) { service_ = std::move(service); }
  void attach(router& of_node) { router_ = &of_node; }
  void set_link_timeout(time_ms silence_ms); ///< for any thread
  void close() { is_closed_ = true; }        ///< the node stops, and waits for no further acknowledgement

  // --- sending ---

  /// Sends the chunks that may leave. Returns the reason if the session has broken.
  error send_waiting(const session_ptr& s);
  /// Sends a chunk for whose outcome nobody waits.
  void send_once(const identity& peer, const session_ptr& via, const session_chunk& chunk);
  std::vector<post> take_posts();

  void settle(const std::vector<answer>& outcomes);
  void take_receipt(session& s, std::uint64_t received);

  // --- choosing ---

  /// Takes what a chunk of the peer shows: that `via` forwards between the two, and with the first one, what the peer
  /// can.
  void note_chunk(const session_ptr& s, const session_ptr& via, compat::host_type* host);
  void link_changed(const session_ptr& s);

  /// The router has reported the peer as gone. Returns whether the session goes on.
  bool survives_loss_of_link(const session_ptr& s, const error& why);

  /// `via` does not forward for `s` any more. With `may_dial`, the peer may be well, so the router gets time to dial
  /// it. Returns whether the session goes on.
  bool survives_loss_of_forwarder(const session_ptr& s, const session_ptr& via, bool may_dial);

  void end_unless_routed(session& s); ///< for any thread

  /// Gives up the routes of a session that has ended. The peer gets `last_chunk`, unless that is null.
  void release(session& s, const session_chunk* last_chunk, compat::host_type* host);

private:
  void send_chunk(const identity& peer, const session_ptr& via, shared_bytes wire, std::uint64_t token);
  bool has_link(const session& s) const;
  void choose_route(const session_ptr& s);
  void take_route(const session_ptr& s, session_ptr via);
  bool falls_back(const session_ptr& s);

  session_factory& factory_;
  const std::shared_ptr<session_resources> resources_;
  caf::weak_actor_ptr service_;
  std::atomic<std::uint32_t> chunk_ttl_ms_{ttl_default_ms};
  std::atomic<bool> is_closed_{false};

  router* router_ = nullptr;
  std::vector<post> posts_;
  std::map<std::uint64_t, std::weak_ptr<session>> under_way_; ///< by the token of each direct chunk
  std::uint64_t last_token_ = 0;
  std::vector<identity> released_; ///< the peers whose links need not be kept any more
};

} // namespace hanse::internal
