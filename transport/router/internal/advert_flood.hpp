// Decides which adverts a node passes on to which peers, and which it forgets. Part of directory.hpp.
//
// In a small network, every advert goes to every node. A node that knows more than `flooded_nodes` strangers is
// *crowded*. Their adverts may be old or invented, so identity_lookup.hpp then estimates how many nodes are alive. If
// they are that many, or if the node has that many links, it is *large*, and its flood is off. It still passes on the
// adverts of nodes that are close to it, and of those that it knew before it was crowded. So neither growth nor
// invented nodes take from a network what it had. All other adverts are *passing*: the node forgets them when they are
// not used.
//
// Nodes tell each other in a *note* until when all must publish their adverts, because a node is large, and until when
// the flood must stay on, because a node cannot look up. Only an established peer is believed about the flood.
//   ["advert-flood", 1, publish until, flood until]     among the adverts of a frame
//
// A crowded node begins a link with nothing but its own advert, because most of its links serve one lookup. It *greets*
// the peer with the adverts of its engines as soon as either side uses the link for more.
#pragma once

#include "hanse/transport/router/directory.hpp"

namespace hanse::internal {

/// How long a note is valid. A node renews its note after half of this time. With a larger value, the flood goes on
/// for longer after the last node that needs it has left.
inline constexpr std::uint32_t flood_note_ms = 2 * 3'600'000;
/// How long a passing advert stays after its last use. Longer: fewer lookups, more memory, more adverts that are stale.
inline constexpr std::uint32_t passing_advert_ms = 300'000;

/// Whether the node takes part in lookups. `advert` may be null.
bool looks_up(const signed_node_advert* advert);

class advert_flood {
public:
  explicit advert_flood(directory& owner) : directory_(owner) {}

  bool takes_part() const noexcept { return takes_part_; } ///< whether this node's own advert offers lookups
  bool is_crowded() const noexcept { return is_crowded_; }
  bool publishes() const noexcept { return publishes_; } ///< whether others may have to look this node's adverts up
  bool is_on() const noexcept { return is_on_; }         ///< whether all adverts are passed on
  bool is_current(const identity& host) const; ///< whether a change of its adverts would have come to this node

  void set_estimate(double live_nodes);
  void update(); ///< call it after a change of the directory, and when `next_timer` is due
  time_ms next_timer() const noexcept { return due_ms_; } ///< UINT64_MAX: never

  // --- links ---

  std::vector<bytes> greet(const identity& peer); ///< returns the greeting; its last entry is a summary or a note
  bool is_greeted(const identity& peer) const { return greeted_.contains(peer); }
  bool has_greeted_all() const noexcept { return greeted_.size() == directory_.connected_.size(); }
  void link_down(const identity& peer);

  /// Repeats the greeting of a greeted peer, which answers with the adverts that this node lacks.
  void ask_again(const identity& peer);

  /// A connected peer has sent adverts. `has_own`: the first is its own. `is_brief`: that is the only one.
  void heard(const identity& peer, bool has_own, bool is_brief);

  bool take_note(byte_view wire, const identity& from);                                    ///< false: it is no note
  std::vector<bytes> completion(const advert_summary& theirs, const identity& peer) const; ///< answers a summary

  std::vector<identity> to_greet; ///< for the router: peers that have greeted this node first
  std::vector<identity> to_meet;  ///< for the router: peers that have sent their own advert

  // --- adverts ---

  /// The store has taken an advert. Takes its write out of `effects` if it would soon be erased again.
  void stored(const identity& subject, advert_origin origin, bool was_known, advert_effects& effects);
  void removed(const identity& subject) { passing_.erase(subject); }
  bool passes_on(byte_view wire) const;
  void note_use(const identity& subject);
  void members_changed(const domain_members& domain);

  void audit() const; ///< see crypto/internal/assertions.hpp

private:
  struct note {
    time_ms publish_until_ms = 0, flood_until_ms = 0;
  };

  time_ms now() const noexcept { return directory_.scope_.now(); }
  identity node_of(const identity& subject) const;
  bool is_close(const identity& node) const;
  bool knows_too_many() const;
  void set_crowded(bool is_crowded);
  std::optional<bytes> note_for(const identity& peer) const;
  void send_to(const identity& peer, bool with_summary);
  void forget_unused();

  directory& directory_;
  std::map<identity, bool> greeted_; ///< connected peers; true: it was asked for the adverts of a common domain
  std::set<identity> dependants_;    ///< connected peers that are established and cannot look up
  std::set<identity> followed_;      ///< the nodes that had engines when this node became crowded
  std::unordered_map<identity, time_ms> passing_; ///< when each was last used
  note note_, told_;
  time_ms due_ms_ = UINT64_MAX, forget_ms_ = 0;
  bool takes_part_ = false, is_crowded_ = false, publishes_ = false, is_on_ = true;
  bool has_many_nodes_ = false, has_many_links_ = false;
};

} // namespace hanse::internal
