// The link that messages use, for each connected peer. The pool decides which links to open, keep and close.
//
// Invariants: a peer has at most one entry, and only the link of that entry removes it. So the end of a link that was
// replaced does not disconnect its peer.
#pragma once

#include "hanse/transport/router/router_scope.hpp"

#include <map>

namespace hanse::internal {

inline constexpr time_ms note_use_ms =
    1000; ///< how often the pool hears that a link is in use; rarer: links close too early

struct link_in_use {
  receiver handle;
  link_id id = 0;
  link_id first_id = 0;         ///< `id`, or that of the relayed link from which it has taken over
  link_peer far;                ///< all new ids of this node are above its `id_floor`
  time_ms used_ms = 0;          ///< the last use that the pool knows of
  bool serves_programs = false; ///< it has carried more than the protocols of the node's services
  std::optional<message_id> newest_read_at_stop = {}; ///< the peer has stopped, and has read no later request
};

class link_table {
public:
  /// Lets messages for `far.node` use this link. `takes_over`: it continues a relayed link without a break.
  void add(link_id id, const receiver& handle, link_peer far, bool takes_over, time_ms now);
  void remove(const identity& peer, link_id id);

  const link_in_use* find(const identity& peer) const;
  bool contains(const identity& peer) const { return links_.contains(peer); }
  receiver handle_of(const identity& peer) const;                         ///< empty if there is no link
  std::shared_ptr<const path_gauge> gauge_of(const identity& peer) const; ///< may be null
  const std::map<identity, link_in_use>& all() const noexcept { return links_; }

  /// Precondition of these: `contains(peer)`. `note_use` returns whether the pool should hear of this use.
  void serve_programs(const identity& peer) { links_.at(peer).serves_programs = true; }
  void note_stop(const identity& peer, message_id newest_read) { links_.at(peer).newest_read_at_stop = newest_read; }
  bool note_use(const identity& peer, time_ms now);

  /// Returns the links that have carried earlier messages since their last use. They are not idle.
  std::vector<link_id> take_busy(time_ms now);

private:
  std::map<identity, link_in_use> links_;
  time_ms looked_ms_ = 0; ///< for busy links
};

} // namespace hanse::internal
