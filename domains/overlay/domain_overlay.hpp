// The overlay of one large multi-hop domain at one member. Sans-IO. See docs/reference/domains.md, "The overlay".
//
// The member chooses its neighbours on rings of all reachable members (protocols/dissemination/rings.hpp), and talks to
// them only. Each member signs a bulletin, which travels from neighbour to neighbour. A member that cannot reach a
// neighbour marks it as away and chooses the next one on the ring. Anybody can claim such a mark, so it lasts only
// until its subject signs a newer bulletin, and it never outweighs a link.
#pragma once

#include "hanse/crypto/random.hpp"
#include "hanse/domains/overlay/overlay_message.hpp"
#include "hanse/protocols/dissemination/rings.hpp"
#include "hanse/protocols/wire/peer_message.hpp"
#include "hanse/protocols/wire/quota.hpp"
#include "hanse/protocols/wire/round_pace.hpp"

#include <map>
#include <optional>
#include <set>

namespace hanse {

/// Limits and timers.
struct overlay_config {
  std::size_t members_min = 9;         ///< in a smaller domain, nearly everybody would be a neighbour anyway
  std::size_t rings = 3;               ///< more: fewer hops, more links
  std::size_t guests_max = 64;         ///< neighbours that have chosen this node
  std::uint32_t gather_ms = 200;       ///< between two rounds of news, at least; see round_pace
  std::uint32_t busy_ms = 2000;        ///< from the last news to a comparison with a neighbour
  std::uint32_t idle_ms = 60'000;      ///< between later comparisons
  std::uint32_t dial_ms = 10'000;      ///< a new neighbour without a link after this time is away
  std::uint32_t redial_ms = 3000;      ///< the same after its link has ended
  std::uint32_t visit_min_ms = 5000;   ///< from a failure to the next attempt to reach a member that is away; doubles
  std::uint32_t visit_max_ms = 60'000; ///< the end of a long partition is noticed within this time
  std::uint32_t random_visits = 4;     ///< one in so many of these attempts also goes to a random member
};

/// Not thread-safe. `own`, `links` and `random` must outlive the machine. After inputs, call `flush`.
class domain_overlay {
public:
  /// `links`: the nodes that have a link to this one. Call `link_up` or `link_down` after each change.
  domain_overlay(const identity& domain, const key_pair& own, const std::set<identity>& links, random_source& random,
                 const overlay_config& config, time_ms now);

  /// Sets the members, ascending. Returns the new ones. Call `note_advert` for these.
  std::vector<identity> set_members(const std::vector<identity>& members);

  /// Learns from a verified advert whether a member follows the overlay. A node that does not listen does not, and
  /// all members talk to it directly.
  void note_advert(const node_advert& advert);

  /// Sets the roster in this node's bulletin. Precondition: it has at most bulletin_roster_max bytes.
  void set_roster(bytes roster);

  void link_up(const identity& node, time_ms now);
  void link_down(const identity& node, time_ms now);

  /// Asks a member to open a link to this node. The request goes through two of its neighbours, because a member behind
  /// a NAT has dialled these. Returns false if it is no member that seems to be online.
  bool ask_to_dial(const identity& node);

  /// Errors: `permission_denied` (not from a member), those of decode_bulletin, `wrong_signer`.
  expected<unit> receive(const identity& from, const overlay_message& message, time_ms now);

  /// Does what is due, and appends all messages to send. Returns whether an answer below may have changed.
  bool flush(time_ms now, std::vector<peer_message>& send);
  time_ms next_timer() const;

  /// Returns nothing for this node, for strangers, and for members that do not follow the overlay.
  std::optional<overlay_member> find(const identity& node) const;
  std::vector<identity> neighbours() const; ///< ascending
  std::vector<identity> distant() const;    ///< members that follow the overlay and are no neighbours; ascending
  bool is_online(const identity& node) const;

private:
  struct member {
    std::uint64_t version = 0; ///< of its bulletin; 0: none
    bytes signed_bulletin;
    shared_bytes roster;
    bool is_away = false;
    bool follows = false;
    std::uint64_t follows_version = 0; ///< of the advert or bulletin that showed this
    bool has_failed = false;           ///< this node could not reach it
    bool was_reported = false;         ///< this node has marked it as away since their last link
  };

  void on(const identity& from, const overlay_hello& hello);
  void on(const identity& from, const overlay_summary& summary, time_ms now);
  void on(const identity& from, const overlay_dial_request& request, time_ms now);
  expected<unit> on(const identity& from, const overlay_news& news, time_ms now);
  expected<unit> take(const identity& from, const overlay_mark& mark, time_ms now);
  void add_news(const identity& subject, const identity& from);
  void note_follows(member& m, bool follows, std::uint64_t version);
  void check_dials(time_ms now);
  void choose(time_ms now);
  void spread_news(time_ms now);
  void compare(time_ms now);
  void pull(time_ms now);
  void visit(time_ms now);
  void greet(const identity& to);
  void send_news(const identity& to, std::vector<overlay_mark> marks);
  bool is_reachable(const identity& node, const member& m) const;
  std::vector<identity> reachable_except(const identity& node) const;
  bool is_neighbour(const identity& node) const { return chosen_.contains(node) || guests_.contains(node); }
  const digest& state();

  identity domain_;
  const key_pair& own_;
  identity self_;
  const std::set<identity>& links_;
  random_source& random_;
  overlay_config config_;
  std::map<identity, member> members_;   ///< with this node
  std::map<identity, time_ms> chosen_;   ///< neighbours on the rings, and by when their links must be up; 0: it is up
  std::set<identity> guests_;            ///< members that have chosen this node
  std::map<identity, identity> news_;    ///< members whose marks are to be passed on, and who told of each
  std::map<identity, digest> differing_; ///< members that may know more, and their states
  std::set<identity> ahead_;             ///< members that told of others who were not members here yet
  std::vector<peer_message> send_;       ///< until `flush`
  std::optional<digest> state_;          ///< the hash of all marks; none: it has to be computed again
  rate_limiter answered_;                ///< bytes in answer to summaries
  std::uint64_t own_version_floor_ = 0;  ///< the next bulletin must have a higher version
  bool needs_bulletin_ = true;
  bool must_choose_ = true;
  bool has_changed_ = true;
  bool is_isolated_ = true; ///< there is no link to any member
  round_pace rounds_;
  time_ms pull_at_ = 0, compare_at_ = 0, visit_at_ = 0;
  std::uint32_t visit_ms_ = 0;
  identity compared_last_;
};

} // namespace hanse
