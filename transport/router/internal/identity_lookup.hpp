// Finds the adverts of engines and nodes that the directory lacks, with the search that domains use
// (protocols/routing/place_search.hpp). Part of router.hpp.
//
// In a small network, the flood has brought an advert to nearly every node, and any of them answers. In a large one
// (advert_flood.hpp), a node *publishes* each of its adverts at the nodes that are nearest to it, its *replicas*. A
// search names only the alias of an identity, so the nodes that it asks learn of no private domain or topic.
//
// Bodies of "hanse.lookup/1.0", besides `seek` and `near` of the search:
//   keep  [1, 1, life ms, [advert, …]]  asks the receiver to keep a record for so long
//   tell  [2, 1, 0, [advert, …]]        a record: the answer to a `seek`, or the news that an engine has moved
// A *record* has the adverts that a caller needs: those of the relays, of the node, and last of the engine.
//
// Invariants: each search is charged to its source, and each record of another node to the node that has sent it. A
// round that runs has a search under way. Each advert that this node publishes is either planned or being announced.
#pragma once

#include "hanse/protocols/routing/place_search.hpp"
#include "hanse/transport/router/directory.hpp"

namespace hanse::internal {

/// Each engine is published, so this search has fewer paths and copies than that for domains. It makes up for them with
/// further rounds. An answer may be as late as a dial and a handshake on a slow path make it.
inline constexpr place_search_config identity_search_config{
    .copies = 6, .paths = 4, .asks_max = 12, .refresh_ms = 0, .asked = {1200, 30'000, 60'000}, .late_ms = 12'000};

inline constexpr std::size_t lookup_rounds_max = 64;     ///< under way; an engine has a share
inline constexpr std::size_t publications_max = 8;       ///< under way; larger: more links at once
inline constexpr std::uint32_t republish_ms = 3'600'000; ///< shorter: more traffic, and fewer replicas have gone
inline constexpr std::uint32_t kept_advert_ms = 3 * republish_ms;

/// Each round that finds nothing adds this time to the debt of its node, and twice as much to that of its engine. Debts
/// pass with time, and no round begins that could take one beyond the maximum. With more rounds, the node can use up
/// the questions that its peers allow it, so that it finds nothing at all.
inline constexpr time_ms fruitless_round_ms = 150, fruitless_debt_max_ms = 90'000;

/// Returns until when a message that has had no route since `since_ms` may wait for a lookup. That is a little before
/// it expires, so that its sender gets `no_route`.
inline time_ms search_deadline(const envelope& e, time_ms since_ms) {
  return std::max(since_ms, e.expires_ms() - std::min<time_ms>(e.ttl_ms / 10, 500));
}

/// An identity that has no advert here, or whose advert may be out of date.
struct search_request {
  identity subject;
  identity source;            ///< the engine or node here that is charged for the search
  time_ms until_ms = 0;       ///< in a large network, the search is repeated until then
  identity host = {};         ///< if set, the search begins later, and a link to this node ends it
  bool may_be_domain = false; ///< if the first round finds nothing, the subject goes into router_effects::unknown
};

class identity_lookup {
public:
  /// All arguments must outlive the lookup.
  identity_lookup(router_scope& scope, directory& known, random_source& random);

  // --- searches of this node ---

  /// Searches for a newer advert than the directory has. Returns whether one may still come.
  bool seek(const search_request& request);
  void revalidate(const search_request& request);         ///< the same, but only where no flood would bring it
  bool seek_members(const envelope& e, time_ms since_ms); ///< the same for the unknown members of a group

  // --- from the directory and the router ---

  void expect(const identity& peer, time_ms patience_ms); ///< it is about to greet this node; searches wait for it
  void meet(const identity& peer, bool is_proven);
  void unreachable(const identity& peer);
  void stored(const identity& subject); ///< the directory has its first advert
  void advertised(const bytes& wire);   ///< an advert of this node or its engines is new

  /// `peer` has sent a message for an engine that has moved away from this node.
  void redirect(const identity& peer, const identity& engine);

  /// Errors: those of place_search::receive, `unsupported_protocol`, `table_full`.
  expected<unit> receive(const identity& from, byte_view body, bool is_proven);

  std::vector<post> flush(); ///< does what is due, and returns the messages to send
  std::optional<time_ms> next_timer() const;

  bool keeps(const identity& subject) const { return kept_.contains(subject); }
  void audit() const; ///< see crypto/internal/assertions.hpp

private:
  struct pending_lookup {
    search_request request;
    std::uint64_t version = 0; ///< of the advert that the directory had
    enum class stage : std::uint8_t { waits, runs, has_failed } is = stage::waits;
    time_ms due_ms = 0; ///< of the next round, or else when the failure is forgotten
    time_ms pause_ms = 0;
    bool has_new_contact = false; ///< since the round began
  };
  /// How often the rounds for an identity have found nothing. It outlasts a search, because senders try again.
  struct misses {
    unsigned count = 0;
    time_ms last_ms = 0; ///< before the first one: when the identity was first sought
  };
  struct publication {
    bytes wire;
    time_ms due_ms = 0, pause_ms = 0;
    bool has_replicas = false;
  };
  struct kept_advert {
    identity publisher;
    search_place place = 0; ///< of its alias
    time_ms until_ms = 0;
    bool is_subject = false; ///< of a record; otherwise, it only belongs to one
  };

  time_ms now() const noexcept { return scope_.now(); }
  const identity& self() const noexcept { return scope_.self; }
  const bytes* advert_of(const identity& subject) const;
  std::uint64_t known_version(const identity& subject) const;
  bool can_be_replica(const identity& node) const;
  std::vector<bytes> record_of(const bytes& wire) const;
  void send(const identity& to, bytes body, bool dials);
  void tell(const identity& to, const identity& subject, bool dials);
  bool perform();

  // identity_lookup.cpp: searches
  void follow_searches();
  std::pair<unsigned, time_ms> place_in_queue(const identity& subject) const;
  time_ms earliest_round_ms(const identity& source) const;
  void begin_round(pending_lookup& s);
  void end_round(pending_lookup& s);
  void plan_round(pending_lookup& s);
  void look_up_self();
  void self_lookup_ended(std::vector<identity> nearest);

  // identity_records.cpp: publishing and keeping
  void publish();
  void plan(const identity& subject, publication& p, time_ms due_ms);
  void published(const identity& subject, const std::vector<identity>& replicas);
  expected<unit> keep(const identity& from, const std::vector<bytes>& record, time_ms life_ms);
  void forget_expired();
  void answer(const search_asked& asked);
  identity subject_at(search_place place);
  void hand_over(const identity& node);

  router_scope& scope_;
  directory& directory_;
  const advert_store& store_;
  random_source& random_;
  place_search search_;
  search_effects effects_;
  std::vector<post> posts_;

  std::map<identity, pending_lookup> lookups_;
  quota<> search_quota_, round_quota_{lookup_rounds_max};
  std::map<identity, misses> misses_;         ///< for all of `lookups_`, and for some earlier searches
  std::map<identity, time_ms> debts_;         ///< when that of a source ends; see fruitless_round_ms
  time_ms debt_ms_ = 0;                       ///< when that of the node ends
  std::map<identity, time_ms> awaited_peers_; ///< until when
  time_ms search_ms_ = UINT64_MAX;            ///< when `follow_searches` has work
  std::uint64_t changes_ = 0;                 ///< of the directory, when it last ran

  struct {
    time_ms due_ms = 0, pause_ms = 0;
    std::size_t tries = 0;
    bool runs = false, is_settled = false;
    bool is_for_publishing = false;
    std::vector<identity> nearest;
  } self_lookup_;

  bool is_publishing_ = false;
  std::map<identity, publication> own_;
  std::set<std::pair<time_ms, identity>> due_; ///< those of own_ that are not in `announcing_`
  std::set<identity> announcing_;

  std::map<identity, kept_advert> kept_;
  quota<> publisher_quota_;
  time_ms expire_ms_ = 0;
  std::unordered_map<search_place, identity> by_alias_; ///< of the directory's adverts; empty until somebody asks
  rate_limiter hand_overs_{{1, 600, 600'000}}, redirects_{{60, 1200, 60'000}};
};

inline constexpr std::uint64_t keep_kind = 1, tell_kind = 2, lookup_format = 1;

} // namespace hanse::internal
