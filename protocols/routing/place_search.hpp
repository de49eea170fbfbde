// Finds the nodes that are nearest to an identity, in a network of any size. These nodes keep its advert, so that
// others find it there. Sans-IO. A node has one such machine for domains (domains/search/domain_search.hpp), and one
// for engines and nodes (transport/router/internal/identity_lookup.hpp). Below, `domain` stands for any of them.
//
// Nodes and domains have places, which are hashes of their identities. The distance between two places is their XOR
// (Kademlia). A node knows many nodes near itself and a few at every other distance. To search for a place, it asks the
// nearest node that it knows for nearer ones, then asks those, and so on. It searches on several paths that have no
// node in common, so that a liar spoils only one of them (S/Kademlia, Baumgart and Mies 2007). No answer has to be
// trusted: adverts are signed, and the link proves the identity of the node that answers.
//
// A node is *proven* if this node has dialled it. Others may be behind a NAT. At least half of the nodes in an answer
// are proven, and only proven nodes count as record holders.
//
// The nodes near a private domain must learn neither its identity nor its advert. So they are searched for by an alias,
// which is a hash of the identity, and keep only a list of introducers, which a node that searches then asks.
//
// Bodies:
//   seek   [3, 1, domain, version]           asks for an advert newer than this version, or for nearer nodes
//   near   [4, 1, domain, [node, advert, …]] the nearest nodes that the sender knows, and their signed adverts
//   refer  [5, 1, alias, [node, advert, …]]  introducers of a domain; an introducer sends it about itself
#pragma once

#include "hanse/crypto/hash.hpp"
#include "hanse/crypto/random.hpp"
#include "hanse/protocols/wire/peer_message.hpp"
#include "hanse/protocols/wire/quota.hpp"

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <variant>

namespace hanse {

/// The first 64 bits of the hash of an identity. The distance between two places is their exclusive or.
using search_place = std::uint64_t;
search_place search_place_of(const identity& id);

/// Returns the name under which a search hides an identity from the nodes that it asks.
identity search_alias_of(const identity& id);

/// Returns the name by which `asker` proves that it knows an identity. It is useless to any other node.
identity search_proof_of(const identity& id, const identity& asker);

/// Bounds and times. test/domains/search/domain_search_test.cpp measures what they achieve.
struct place_search_config {
  std::size_t contacts = 16;             ///< known at each distance; larger: fewer hops, more memory
  std::size_t copies = 8;                ///< nodes that keep an advert
  std::size_t paths = 6;                 ///< larger: more liars do no harm, more messages
  std::size_t asks_max = 7;              ///< on one path, one after the other
  std::size_t per_source_max = 3;        ///< nodes asked because one node named them: a liar may invent nodes
  std::size_t searches_max = 256;        ///< under way
  std::size_t referrals_max = 1024;      ///< introducers of domains that this node refers others to
  std::uint32_t referral_ms = 7'200'000; ///< then one is forgotten; above domain_node_config::announce_max_ms
  std::uint32_t answer_ms = 1500;        ///< then the next node is asked
  std::uint32_t refresh_ms = 3'600'000;  ///< between two searches for the nodes near this one; 0: the host starts them
  rate_limit asked{120, 6000, 60'000};
  /// For so long, a late answer still counts, and `answer_ms` grows with the measured times. 0: neither.
  std::uint32_t late_ms = 0;
};

inline constexpr std::size_t search_nodes_max = 8; ///< in one answer

/// `from` wants an advert of the domain that is newer than `version`: tell it, or else call `answer`.
struct search_asked {
  identity from, domain;
  std::uint64_t version = 0;
};

/// Nobody has a newer advert; these are the nearest nodes that answered, the nearest first. They are `copies` proven
/// ones, and up to as many others.
struct search_ended {
  identity domain;
  std::vector<identity> nearest;
  bool is_by_alias = false; ///< they are nearest to the domain's alias
};

using search_effect = std::variant<peer_message, peer_reach, search_asked, search_ended>;
using search_effects = std::vector<search_effect>;

/// How a search names its domain to the nodes that it asks.
enum class search_by : std::uint8_t {
  identity,
  alias,  ///< but by its identity to the introducers that the search is referred to
  secret, ///< by its alias, and by search_proof_of to those introducers, because anybody can pose as one
};

/// The machine. Not thread-safe. `random` must outlive it.
class place_search {
public:
  place_search(const identity& self, random_source& random, const place_search_config& config = {},
               internal::standings_ptr nodes = {});

  /// Returns whether an answer to `asker` must not name this contact. Empty: all may be named.
  std::function<bool(const identity& node, const identity& asker)> is_secret;

  /// There is a link to this node. `advert`: its signed advert; empty if it is not known yet.
  void add(const identity& node, bytes advert, time_ms now, bool is_proven = true);

  /// This node cannot be dialled, so no search waits for its answer.
  void unreachable(const identity& node, time_ms now, search_effects& out);

  /// Looks for adverts newer than `version`, or, without one, for the nearest nodes only. Ends in one `search_ended`,
  /// unless it is stopped because the advert came. Errors: `table_full`.
  expected<unit> start(const identity& domain, std::optional<std::uint64_t> version, time_ms now, search_effects& out,
                       search_by by = search_by::identity);
  void stop(const identity& domain) { lookups_.erase(domain); }
  bool is_searching(const identity& domain) const { return lookups_.contains(domain); }

  /// Whether this node should keep the domain's advert: as far as it knows, few nodes are nearer.
  bool is_near(const identity& domain) const;

  /// Counts the proven contacts that are nearer to `place` than `node_place` is.
  std::size_t count_nearer(search_place node_place, search_place place) const;

  /// Asks `keeper`, a record holder, to refer searches for a domain's alias to this node, which has signed `advert`.
  void offer_referral(const identity& keeper, const identity& domain, const bytes& advert, search_effects& out) const;

  /// Tells `to` which nodes are nearer to the domain, and which introducers have offered themselves under this alias.
  void answer(const identity& to, const identity& domain, search_effects& out) const;

  /// Whether `body` is one of the bodies above.
  static bool takes(byte_view body);

  /// Errors: those of msgpack_reader, `bad_type`, `bad_version`, `rate_limited`, `not_found` (an answer to no question
  /// of this node).
  expected<unit> receive(const identity& from, byte_view body, time_ms now, search_effects& out, bool is_proven = true);

  void tick(time_ms now, search_effects& out);
  std::optional<time_ms> next_timer() const;

  std::size_t contacts() const noexcept { return contacts_.size(); }

private:
  struct contact {
    identity node;
    search_place place = 0;
    bytes advert;
    bool is_proven = true;
    bool is_silent = false; ///< it did not answer
  };
  struct candidate {
    search_place distance = 0;
    identity node, named_by;
    bytes advert;
    friend bool operator<(const candidate& a, const candidate& b) noexcept { return a.distance < b.distance; }
  };
  struct question {
    candidate to;
    time_ms asked_ms = 0, until = 0;
    bool is_late = false; ///< its path has gone on without the answer
  };
  struct path {
    std::vector<candidate> candidates; ///< not asked yet, the nearest first
    std::vector<question> open;        ///< at most one is not late; empty: the path has ended
    std::size_t asks = 0;
  };
  struct referral {
    identity alias, node;
    bytes advert;
    time_ms until = 0;
  };
  struct lookup {
    identity name; ///< the domain, or its alias
    bool is_secret = false;
    search_place place = 0;
    std::optional<std::uint64_t> version;
    std::vector<path> paths;
    std::set<identity> asked;
    std::set<identity> referrers;              ///< asked nodes that have named introducers
    std::map<identity, std::size_t> named;     ///< how many nodes were asked because this one named them
    std::map<search_place, identity> answered; ///< proven nodes, by distance
    std::map<search_place, identity> unproven; ///< the others that have answered
  };
  using lookups = std::map<identity, lookup>;

  std::vector<candidate> nearest(search_place place, std::size_t count) const;
  expected<unit> take_referrals(const identity& from, const identity& alias, std::vector<candidate> named, time_ms now,
                                search_effects& out);
  lookups::iterator lookup_named(const identity& name);
  void ask_next(lookup& l, path& p, time_ms now, search_effects& out);
  void take_timeouts(lookup& l, path& p, time_ms now, search_effects& out);
  void note_silence(const identity& node);
  time_ms patience_ms() const;
  lookups::iterator end_if_done(lookups::iterator l, search_effects& out);

  identity self_;
  search_place place_;
  random_source& random_;
  place_search_config config_;
  std::vector<contact> contacts_;
  std::vector<referral> referrals_;
  lookups lookups_;
  internal::standings_ptr nodes_; ///< null: all nodes are established
  rate_limiter asked_;
  time_ms refresh_at_ = 0; ///< 0: there is no contact yet
  time_ms usual_ms_ = 0;   ///< how long answers take, smoothed
};

} // namespace hanse
