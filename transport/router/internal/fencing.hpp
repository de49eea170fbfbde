// Keeps all but one copy of a node or of a durable engine from running. docs/guide/backups.md says what operators do
// then.
//
// Nodes have incarnations. A peer refuses the link of one that was replaced, and shows it the advert of its successor.
// That advert has the node's own signature, so the node believes it, and is fenced (`meet_namesake`). Nothing else
// fences a node, because a peer may lie. A node that has only just been restored makes itself the later incarnation,
// also if both come from one backup.
//
// Engines have generations, because they also move. The lower generation is stale and stops. Equal ones are twins, and
// both stop, because each may have done what the other does not know (`meet_rival`).
//
// Invariants: a fenced node admits no link and no durable engine until `take_over`. Its incarnation only rises.
#pragma once

#include "hanse/protocols/routing/advert_store.hpp"
#include "hanse/transport/router/internal/link_table.hpp"

#include <map>
#include <set>

namespace hanse::internal {

/// What the caller must do with a copy here, of the node or of an engine, in this order.
struct fencing_effects {
  std::optional<std::uint64_t> advertise_above = {}; ///< advertise it again, with a version above this one
  error stop = {};
  error warn = {}; ///< the operator
};

class fencing {
public:
  /// `known` and `random` must outlive this object.
  fencing(const identity& self, const advert_store& known, random_source& random)
      : self_(self), known_(known), random_(random) {}

  // --- this node ---

  /// Call it when the adverts are restored. `created_ms`: as in directory_options.
  void begin(const incarnation& own, time_ms created_ms, time_ms now);
  const incarnation& own() const noexcept { return own_; }
  const error& why_fenced() const noexcept { return fenced_; }
  bool is_fenced() const noexcept { return fenced_.code != errc::none; }

  /// A restored node is unheard until a peer has had the time to object to it.
  bool is_unheard(time_ms now) const noexcept { return now < heard_ms_; }
  time_ms heard_ms() const noexcept { return heard_ms_; }
  void peer_up(time_ms now);
  fencing_effects end_hearing(time_ms now); ///< has an effect once, when the node is no longer unheard

  fencing_effects meet_namesake(const node_advert& other, time_ms now); ///< another advert with this node's key
  fencing_effects take_over(time_ms now);                               ///< precondition: `is_fenced()`

  // --- other nodes ---

  struct link_verdict {
    error refusal;              ///< none: the link may be used
    std::vector<bytes> adverts; ///< to send on it in either case
  };
  /// `present`: the link that this peer has so far, or null.
  link_verdict judge_link(link_id id, const link_peer& far, const link_in_use* present, time_ms now);
  /// Keeps the advert that counts a linked peer's restores. A ticket of its next restore may replace that advert before
  /// `judge_link` has shown it.
  void note_restores_of(const identity& peer);
  bool is_refused(link_id id) const { return refused_links_.contains(id); }
  void link_closed(link_id id) { refused_links_.erase(id); }
  std::vector<bytes> successors_of(const identity& node) const; ///< of an earlier copy of it, and its durable engines

  // --- engines ---

  expected<unit> check_copy(const engine_entry& e) const; ///< error: `stale`
  /// `rival` is later than the advert of `ours`, or of a higher generation.
  fencing_effects meet_rival(const engine_advert& rival, const engine_entry& ours);
  bool note_forgotten(const engine_advert& lost); ///< of an unknown engine that has run here; whether it is news
  error check_key(const engine_entry& e) const;   ///< a warning if its key may have been retired after the backup
  bool is_inherited(const identity& engine) const { return inherited_.contains(engine); } ///< it may have a warning

private:
  bool is_replaced(const link_peer& far, const link_in_use* present, time_ms now);

  const identity self_;
  const advert_store& known_;
  random_source& random_;
  incarnation own_, other_; ///< `other_`: the latest one that this node has heard of
  error fenced_;
  time_ms created_ms_ = 0;
  time_ms heard_ms_ = 0;       ///< from then on, a peer would have objected to this incarnation
  time_ms fresh_until_ms_ = 0; ///< until then, this incarnation counts as the latest one
  std::set<link_id> refused_links_;
  std::map<identity, std::pair<std::uint64_t, time_ms>> warned_; ///< the lives of peers that may be replaced
  std::map<identity, signed_node_advert> most_restored_;         ///< by peer
  std::set<identity> inherited_;                                 ///< the engines of the backup
  std::uint64_t backup_version_ = 0;                             ///< of their last advert
  std::map<std::string, identity> later_keys_;                   ///< of engines after the backup, by name
};

} // namespace hanse::internal
