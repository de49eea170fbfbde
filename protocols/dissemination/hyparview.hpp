// HyParView: each node of a topic talks to a few neighbours, chosen so that the topic stays connected even if many
// nodes fail at once. Source: Leitão, Pereira, Rodrigues, "HyParView: a membership protocol for reliable gossip-based
// broadcast" (DSN 2007). plumtree.hpp sends payloads to these neighbours. Three things differ from the paper. Messages
// may get lost, so pings find dead neighbours and one-sided views. Only members of the topic, which the host knows, are
// accepted. A node whose passive view is empty asks any member.
//
// If the host knows which members are reachable (`set_reachable`), there is nothing to search for or to ping. The
// active view then consists of the neighbours on rings (rings.hpp), and of guests, which are nodes that have asked this
// one.
#pragma once

#include "hanse/protocols/dissemination/dissemination.hpp"

#include <set>

namespace hanse {

/// Values without a note are those of the paper, which chose them for 10,000 nodes.
struct hyparview_config {
  std::size_t active_max = 5;
  std::size_t passive_max = 30;
  std::uint32_t arwl = 6; ///< hops of a forwarded join
  std::uint32_t prwl = 3; ///< hops that are left when it enters a passive view
  std::uint32_t shuffle_ms = 60'000;
  std::size_t shuffle_active = 3, shuffle_passive = 4; ///< nodes in a shuffle; 8 with the sender itself
  std::uint32_t ping_ms = 3000;                        ///< a neighbour that answers none of three pings is dead
  std::uint32_t ask_timeout_ms = 1000;
  std::uint32_t ask_again_ms = 10'000; ///< between attempts to find more neighbours when half of them are there
  std::size_t asked_max = 3;           ///< nodes that are asked at the same time
  std::uint64_t ban_ms = 600'000;      ///< how long a node with a bad score cannot be a neighbour
};

/// Kinds of messages from here on belong to HyParView, lower ones to the dissemination protocol.
inline constexpr std::uint64_t hyparview_kind_first = 16;

class hyparview {
public:
  hyparview(const identity& self, random_source& random, const hyparview_config& config = {})
      : self_(self), random_(random), config_(config) {}

  void members_changed(const std::vector<identity>& members, time_ms now, dissemination_effects& out);

  /// As dissemination::set_reachable. A caller of this has links that notice a dead peer. So pings become rare while
  /// nothing else happens.
  void set_reachable(std::optional<std::vector<identity>> nodes) {
    reachable_ = std::move(nodes);
    has_links_ = true;
  }
  void peer_up(const identity& peer, time_ms now, dissemination_effects& out);

  /// The link to a node broke. If the node was a neighbour, it is removed.
  void peer_down(const identity& peer, time_ms now, dissemination_effects& out);

  /// Excludes a node from the neighbours for `ban_ms`.
  void ban(const identity& peer, time_ms now, dissemination_effects& out);
  bool is_banned(const identity& peer, time_ms now) const;

  /// Handles a body whose kind is hyparview_kind_first or above. Errors: those of msgpack_reader, `bad_type`,
  /// `bad_version`.
  expected<unit> receive(const identity& from, byte_view body, time_ms now, dissemination_effects& out);

  /// Another message came from `from`, so it is alive. If it is not a neighbour, it is told so, at most once in
  /// ping_ms.
  void heard(const identity& from, time_ms now, dissemination_effects& out);

  void tick(time_ms now, dissemination_effects& out);
  std::optional<time_ms> next_timer() const;

  struct neighbour {
    time_ms heard_ms = 0;
    time_ms ping_at = 0;
    time_ms pinged_ms = 0;         ///< 0: no ping is under way
    std::uint32_t rtt_ms = 0;      ///< smoothed as in RFC 6298; 0: not measured yet
    std::uint32_t quiet_pings = 0; ///< answered since the last message that was no ping
  };
  const std::map<identity, neighbour>& active() const noexcept { return active_; }
  const std::set<identity>& passive() const noexcept { return passive_; }

  /// Changes of the active view since the last call: true for a new neighbour.
  std::vector<std::pair<identity, bool>> take_changes() { return std::exchange(changes_, {}); }

  /// The mean over the neighbours; `otherwise` if none was measured.
  std::uint32_t rtt_ms(std::uint32_t otherwise) const;

private:
  enum class kind : std::uint8_t;
  time_ms ping_pause_ms(const neighbour& n) const;
  time_ms dead_at(const neighbour& n) const;
  time_ms together(time_ms at) const;
  void on_pong(const identity& from, time_ms now);
  void send(const identity& to, kind k, dissemination_effects& out);
  void send_forward_join(const identity& to, const identity& joiner, std::uint32_t ttl, dissemination_effects& out);
  void send_nodes(const identity& to, kind k, const identity& origin, std::uint32_t ttl,
                  const std::vector<identity>& nodes, dissemination_effects& out);
  void add_active(const identity& peer, time_ms now, dissemination_effects& out);
  void remove_active(const identity& peer, bool keep_passive);
  void add_passive(const identity& peer);
  void on_join(const identity& from, time_ms now, dissemination_effects& out);
  void on_forward_join(const identity& from, const identity& joiner, std::uint32_t ttl, time_ms now,
                       dissemination_effects& out);
  void on_neighbour(const identity& from, bool urgent, time_ms now, dissemination_effects& out);
  void on_shuffle(const identity& from, const identity& origin, std::uint32_t ttl, const std::vector<identity>& nodes,
                  time_ms now, dissemination_effects& out);
  void follow_rings(time_ms now, dissemination_effects& out);
  void leave_rings(time_ms now);
  void ask_on_ring(const identity& peer, time_ms now, dissemination_effects& out);
  void receive_on_rings(const identity& from, kind k, time_ms now, dissemination_effects& out);
  void measure(const identity& peer, time_ms now);
  void shuffle(dissemination_effects& out);
  void check_neighbours(time_ms now, dissemination_effects& out);
  void look_for_more(time_ms now, dissemination_effects& out);
  bool is_member(const identity& node) const;
  std::optional<identity> any_active(const identity& but, const identity& nor);
  std::vector<identity> some_of(std::vector<identity> nodes, std::size_t count);

  identity self_;
  random_source& random_;
  hyparview_config config_;
  std::vector<identity> members_; ///< ascending, without this node
  std::map<identity, neighbour> active_;
  std::set<identity> passive_;
  std::map<identity, time_ms> asked_;  ///< nodes that were asked to be neighbours, and until when they may answer
  std::map<identity, time_ms> banned_; ///< members, and the end of their ban
  std::map<identity, time_ms> told_;   ///< members, and when they were last told that they are no neighbours
  std::vector<std::pair<identity, bool>> changes_;
  std::optional<std::vector<identity>> reachable_; ///< if set, the active view follows the rings
  std::vector<identity> chosen_;                   ///< the neighbours on the rings, ascending
  std::set<identity> guests_;
  bool has_links_ = false;
  bool is_on_rings_ = false;
  std::optional<time_ms> look_at_;
  std::optional<time_ms> shuffle_at_;
};

} // namespace hanse
