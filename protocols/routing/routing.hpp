// The routing decision: finds the next hops for a destination identity and preferences, and explains the choice. Pure
// functions over what the node knows. For each kind of destination, a routing protocol finds the candidates and a
// policy orders them. Both can be replaced.
#pragma once

#include "hanse/crypto/signatures/composite.hpp"
#include "hanse/protocols/routing/advert_store.hpp"
#include "hanse/protocols/routing/routing_policy.hpp"

#include <algorithm>
#include <functional>

namespace hanse {

/// What a destination identity stands for.
enum class destination_kind : std::uint8_t { unknown, engine, node, group, domain, topic };
inline constexpr std::size_t destination_kinds = 6;

std::string_view to_string(destination_kind k) noexcept;
std::string_view to_string(delivery d) noexcept;

inline constexpr std::size_t domain_view_members_max = 65'536; ///< nodes of one domain that a view holds
inline constexpr std::size_t domain_view_introducers_max = 64; ///< advertised nodes of one domain

/// A domain as one node knows it. If the node is not a member, `members` is empty, and only the introducers are known.
struct domain_members {
  identity domain;
  std::vector<identity> members;             ///< nodes, ascending, no duplicates; with this node if it is one of them
  std::vector<identity> introducers;         ///< nodes that the domain advertises to outsiders, in advertised order
  std::vector<identity> distant = {};        ///< members that the domain's overlay reaches through others, ascending
  std::vector<identity> distant_online = {}; ///< those of them that are online, ascending
  identity heir = {};      ///< the successor in which the domain goes on; the engines that serve one of them serve both
  bool is_private = false; ///< a node needs a key to join

  bool contains(const identity& node) const { return std::ranges::binary_search(members, node); }
};

/// How messages travel to a node: over its link, which is opened if necessary, or by another carrier.
struct way {
  std::string carrier; ///< scheme of the carrier ("dtls", "spool"); empty: the link
  friend bool operator==(const way&, const way&) = default;
};

/// For people: "link", or the carrier.
std::string to_string(const way& w);

/// What a node has observed of one member of a group or a domain. The defaults describe a member that has had no call.
struct member_status {
  bool has_engine = true;      ///< for the message's protocol, as far as the node knows
  bool is_older = false;       ///< its engines have a lower minor version than the message, so may lack its handler
  bool is_served_here = false; ///< the member of a domain is this node, and one of its engines serves the domain
  bool is_unreachable = false; ///< the last dials of its node have failed, and there is no other way
  bool has_refused = false;    ///< a message, a moment ago
  bool is_paused = false;      ///< by the circuit breaker, because it has missed a call or failed several
  bool is_stalled = false;     ///< it has several open calls, and has been silent for much longer than usual
  std::uint64_t open_calls = 0;
  std::uint64_t last_turn = 0;                 ///< larger if it has had a message more recently; 0: never
  std::optional<std::uint64_t> answer_us = {}; ///< the shortest time of its latest answers
  std::uint64_t slowest_answer_us = 0;         ///< and the longest
  std::uint64_t silence_us = 0;                ///< how long its next answer has been awaited
  std::uint64_t idle_ms = 0;                   ///< since its last call

  /// Whether nothing suggests that the member would fail a call.
  bool is_ready() const noexcept { return has_engine && !is_unreachable && !has_refused && !is_paused && !is_stalled; }
};

struct route_request;
struct route_candidate;

/// What `decide` asks the node. The answers must not change during one call.
class routing_view {
public:
  virtual ~routing_view() = default;
  virtual const identity& self() const = 0;                       ///< this node
  virtual bool is_local_engine(const identity& engine) const = 0; ///< runs here
  virtual const advert_store& adverts() const = 0;
  virtual bool connected(const identity& node) const = 0; ///< a link is up

  /// How messages of this request travel to `node`: over its link, by opening one to its addresses, or by another
  /// carrier. Errors: `no_address` (no address, or no transport for any), `constraint` (the preferences exclude all).
  virtual expected<way> way_to(const identity& node, const route_request& request) const = 0;

  /// The descriptor of a composite identity; null if unknown.
  virtual const composite_descriptor* group(const identity& id) const = 0;

  /// What is known about a domain; null if nothing. The default knows no domain.
  virtual const domain_members* domain(const identity& id) const;

  /// Whether `node` is a member of `domain`, for scope_kind::domain. The default asks `domain`.
  virtual bool in_domain(const identity& node, const identity& domain) const;

  /// The trust in a member of a domain, for a message of this protocol. The default is the trust in the node.
  virtual std::uint8_t trust_in_member(const identity& node, const protocol_id& protocol) const;

  /// The status of a member of the request's group or domain. The default has observed nothing.
  virtual member_status status_of(const route_candidate& member, const route_request& request) const;
};

struct route_request {
  identity destination;
  routing_preferences routing;
  transport_preferences transport;
  std::uint64_t tie = 0;                 ///< spreads requests over equal candidates; a count of them, for example
  time_ms now = 0;                       ///< for reputation
  std::uint32_t ttl_ms = ttl_default_ms; ///< of the message; slow carriers need a long one
  std::size_t size_bytes = 0;            ///< of its body
  /// For a topic: the nodes to which its protocols are about to send. The route's members are those that may get it.
  std::span<const identity> topic_nodes = {};
  protocol_id protocol = {}; ///< of a message to a group or a domain; without a name if it is unknown
};

/// Where one message, or a copy of it, goes.
struct route {
  enum class kind : std::uint8_t {
    local,  ///< hand it to the engine `destination` here (or to this node itself)
    remote, ///< send it to the node `next_hop`
    group,  ///< deliver to `members` by `pattern`
  };
  route::kind what = kind::local;
  identity destination; ///< engine, node, or group: what the copy is addressed to
  identity next_hop;    ///< a node; remote only
  bool connected = false;
  way by;                   ///< how to `next_hop`
  std::uint32_t weight = 1; ///< within the group above

  // group only
  delivery pattern = delivery::unicast;
  std::uint32_t threshold = 0; ///< the weights of the members that acknowledge must reach this
  std::size_t initial = 0;     ///< send to this many at once; the others replace those that fail, in order
  std::vector<route> members;  ///< usable ones, best first; their weights reach `threshold`. Then engines without an
                               ///< advert: remote without `next_hop`, routed again when their turn comes
};

/// A candidate as a routing policy gets it and `hanse why` prints it.
struct candidate_report {
  identity destination;  ///< engine, node or group
  identity node;         ///< where it is; none if unknown or a group
  std::size_t depth = 0; ///< groups above it
  std::uint32_t weight = 1;
  std::uint8_t trust = trust_default; ///< see advert_store::trust_in_engine, and routing_view::trust_in_member
  std::int32_t reputation = 0;
  measurements measured;
  bool local = false;
  bool connected = false;
  bool chosen = false;       ///< one of the `initial` ones
  std::string by;            ///< the way to the node of a usable remote candidate
  errc verdict = errc::none; ///< why it is excluded; none: usable
  std::string reason;        ///< the same for people: "trust 40 is below 128". Or why a usable one has lost its place.
  member_status status = {};
  std::size_t rank = 0; ///< its place among the usable candidates of its group or domain, from 1; 0: it is excluded
};

/// Whether a candidate's verdict comes from trust, a constraint or a policy, so that waiting would not change it.
constexpr bool is_refusal_by_sender(errc verdict) noexcept {
  return verdict == errc::untrusted || verdict == errc::constraint;
}

/// Everything that led to a decision, in the order in which candidates were considered.
struct route_explanation {
  destination_kind kind = destination_kind::unknown;
  std::string protocol; ///< the routing protocol that was asked
  delivery pattern = delivery::unicast;
  std::uint32_t threshold = 1;
  std::vector<candidate_report> candidates;
  error outcome;           ///< errc::none when there is a route
  std::string policy = {}; ///< the routing policy that has ordered the candidates; empty for the default order
};

/// A place where a destination may be, before preferences are applied.
struct route_candidate {
  identity destination; ///< an engine, a node, or (nested) a group
  identity node;        ///< none for a group
  std::uint32_t weight = 1;
};

/// The answer of a routing protocol.
struct candidate_set {
  delivery pattern = delivery::unicast;
  std::uint32_t threshold = 1;             ///< sum of weights that must acknowledge
  std::vector<route_candidate> candidates; ///< at most composite_leaves_max
};

/// Finds candidates for destinations of one kind. Must be pure, with a deterministic order. Errors: `no_route`, and
/// others that the protocol defines.
struct routing_protocol {
  std::string name;
  std::function<expected<candidate_set>(const identity& destination, const route_request&, const routing_view&)> find;
};

inline constexpr std::size_t destination_types_max = 65'536; ///< registered destinations (domains, topics)

/// Chooses routes. Protocols for engines, nodes, groups, domains (anycast to a member or, from outside, to an
/// introducer) and topics (claimed by a service of this node) are built in. Not thread-safe while it is being changed.
///
/// Candidates of all kinds are ranked by one function; docs/reference/routing.md lists its criteria. A policy then gets
/// them in that order. These are excluded before any policy sees them:
///   - banned ones and those below trust_min (`untrusted`)
///   - remote ones under scope_kind::local (`constraint`)
///   - non-members under scope_kind::domain (`constraint`; `permission_denied` for all if this node is not a member)
///   - nodes with a measured RTT above rtt_max_ms (`constraint`); a node that was not measured passes
///   - engines without an advert (`no_route`)
///   - nodes without a usable address (`no_address`, or `constraint` because of transport preferences)
class routing {
public:
  routing();

  /// Replaces the policies.
  void set_policies(routing_policies policies);

  /// Returns the policy for a kind, or null if the default order applies. That of topics applies to `topic_nodes` only.
  const routing_policy* policy_of(destination_kind kind) const noexcept;

  /// Registers the protocol for a kind, and replaces the previous one.
  void set_protocol(destination_kind kind, routing_protocol protocol);

  /// Declares what an identity is, if adverts do not say it (domains, topics). `unknown` removes the declaration.
  /// Error: `table_full`.
  expected<unit> set_kind(const identity& destination, destination_kind kind);

  /// The declared kind, if there is one. Otherwise this node is `node`, a composite identity is `group`, a local or
  /// advertised engine is `engine`, an advertised node is `node`, and everything else is `unknown`.
  destination_kind kind_of(const identity& destination, const routing_view& view) const;

  /// Returns the route, or why there is none: `bad_value` (no destination), `no_route`, `no_address`, `untrusted`,
  /// `constraint`, `not_found` (a group's descriptor), `too_deep`, `too_long`, `threshold_not_met` (too few usable
  /// members). If all candidates are excluded, the error is that of the first. A unicast route needs no allocation. If
  /// `why` is given, the explanation is filled in, also on errors.
  expected<route> decide(const route_request& request, const routing_view& view,
                         route_explanation* why = nullptr) const;

private:
  class decider;

  std::array<routing_protocol, destination_kinds> protocols_;
  std::array<bool, destination_kinds> direct_{}; ///< whether the built-in protocol with one candidate is registered
  routing_policies policies_;
  std::unordered_map<identity, destination_kind> kinds_;
};

} // namespace hanse
