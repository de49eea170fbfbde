// Decides which adverts a node passes on to which peers, and which it forgets. Part of directory.hpp.
//
// In a small network, every advert goes to every node. A node that knows more than `flooded_nodes` strangers is
// *crowded*. Their adverts may be old or invented, so identity_lookup.hpp then estimates how many nodes are alive. If
// they are that many, or if the node has that many links, it is *large*, and its flood is off. It still passes on the
// adverts of nodes that are close to it, and of those that it knew before it was crowded. So neither growth nor
// invented nodes take from a network what it had. All other adverts are *transient*: the node forgets them when they
// are not used.
//
// Nodes tell each other in a *note* until when all must publish their adverts, because a node is large.
//   ["advert-flood", 1, publish until, 0]     among the adverts of a frame; the last number is ignored
//
// A crowded node begins a link with nothing but its own advert, because most of its links serve one lookup. It *greets*
// the peer with the adverts of its engines as soon as either side uses the link for more.
//
// A member of a private domain keeps that domain's nodes *secret*. A peer that is outside of the domain, and that the
// operator has not added, hears only of the nodes with which it shares a domain. It can still look up any identity.
//
// The flood only reads the directory. It decides, and the directory changes its own tables.
//
// Invariants: a node whose flood is off publishes its adverts. Only a crowded node has transient adverts, and each of
// them is in the store. A greeted peer has a link.
#pragma once

#include "hanse/transport/router/directory.hpp"

namespace hanse::internal {

/// How long a note is valid. A node renews its note after half of this time. With a larger value, the flood goes on
/// for longer after the last node that needs it has left.
inline constexpr std::uint32_t flood_note_ms = 2 * 3'600'000;
/// How long a transient advert stays after its last use. Longer: fewer lookups, more memory, more adverts that are
/// stale.
inline constexpr std::uint32_t transient_advert_ms = 300'000;

/// Whether the node takes part in lookups. `advert` may be null.
bool looks_up(const signed_node_advert* advert);

/// The nodes that this node has a relation with. The directory keeps these tables up to date.
struct known_peers {
  const std::map<identity, link_load>& connected;
  const std::set<identity>& pinned; ///< the operator has given their addresses
  const std::map<identity, domain_members>& domains;
};

class advert_flood {
public:
  /// Removes these adverts from the directory, which calls `removed` for each.
  using forget_function = std::function<void(const std::vector<identity>& subjects)>;

  /// All that the arguments refer to must outlive the flood.
  advert_flood(router_scope& scope, const directory& known, known_peers peers, forget_function forget)
      : scope_(scope), directory_(known), store_(known.adverts()), peers_(peers), forget_(std::move(forget)) {}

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
  bool has_greeted_all() const noexcept { return greeted_.size() == peers_.connected.size(); }
  void link_down(const identity& peer);

  /// Repeats the greeting of a greeted peer, which answers with the adverts that this node lacks.
  void ask_again(const identity& peer);

  /// A connected peer has sent adverts. `has_own`: the first is its own. `is_brief`: that is the only one.
  void adverts_received(const identity& peer, bool has_own, bool is_brief);

  bool take_note(byte_view wire, const identity& from); ///< false: it is no note
  std::vector<bytes> adverts_missing_in(const advert_summary& theirs, const identity& peer);

  // --- secrets ---

  bool are_domains_loading = false; ///< meanwhile, any node may be secret

  bool hears_all(const identity& peer) const;
  bool is_secret(const identity& node, const identity& peer) const;

  /// Returns those of the adverts that a peer may hear, and notes if that is not all.
  std::vector<bytes> without_secrets(std::vector<bytes> wires, const identity& peer);

  /// Returns whether adverts were kept from this peer since the last call.
  bool take_withheld(const identity& peer) { return withheld_.erase(peer) > 0; }

  /// Tells the members that do not hear all of the nodes that have joined their domain.
  void introduce(const std::vector<identity>& nodes, const domain_members& domain);

  std::vector<identity> to_greet; ///< for the router: peers that have greeted this node first
  std::vector<identity> to_meet;  ///< for the router: peers that have sent their own advert

  // --- adverts ---

  /// The store has taken an advert. Takes its write out of `effects` if it would soon be erased again.
  void stored(const identity& subject, advert_origin origin, bool was_known, advert_effects& effects);
  void removed(const identity& subject) { transient_.erase(subject); }
  bool passes_on(byte_view wire) const;
  void note_use(const identity& subject);

  /// Returns the adverts of new members that were held back, and must be passed on now.
  std::vector<advert_news> members_changed(const domain_members& domain);

  void audit() const; ///< see crypto/internal/assertions.hpp

private:
  time_ms now() const noexcept { return scope_.now(); }
  identity node_of(const identity& subject) const;
  bool is_close(const identity& node) const;
  bool knows_too_many() const;
  bool share_domain(const identity& one, const identity& other) const;
  void set_crowded(bool is_crowded);
  std::optional<bytes> note_for(const identity& peer) const;
  void send_to(const identity& peer, bool with_summary);
  void forget_unused();

  router_scope& scope_;
  const directory& directory_;
  const advert_store& store_;
  known_peers peers_;
  forget_function forget_;
  std::map<identity, bool> greeted_; ///< connected peers; true: it was asked for the adverts of a common domain
  std::set<identity> withheld_;      ///< connected peers
  std::set<identity> early_hosts_;   ///< the nodes that had engines when this node became crowded
  std::unordered_map<identity, time_ms> transient_; ///< when each was last used
  time_ms publish_until_ms_ = 0;
  time_ms announced_until_ms_ = 0; ///< `publish_until_ms_` in the last note to all peers
  time_ms due_ms_ = UINT64_MAX, forget_ms_ = 0;
  bool takes_part_ = false, is_crowded_ = false, publishes_ = false, is_on_ = true;
  bool has_many_nodes_ = false, has_many_links_ = false;
};

} // namespace hanse::internal
