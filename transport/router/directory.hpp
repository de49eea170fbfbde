// What a node knows about other nodes and engines: adverts, trust, measurements, domains, and the ways that are open.
// It decides and explains routes from this. Part of router.hpp.
#pragma once

#include "hanse/protocols/routing/engine_access.hpp"
#include "hanse/protocols/wire/round_pace.hpp"
#include "hanse/transport/link/link_metrics.hpp"
#include "hanse/transport/pool/ways.hpp"
#include "hanse/transport/router/member_history.hpp"

#include <deque>
#include <variant>

namespace hanse {

namespace internal {
class advert_flood;
}

/// What nodes tell each other in adverts frames, besides summaries.
using any_signed_advert = std::variant<signed_node_advert, signed_engine_advert>;

/// Reads and verifies an advert of either kind. Errors: those of decode_node_advert.
expected<any_signed_advert> decode_any_advert(byte_view wire);

const bytes& wire_of(const any_signed_advert& advert);

struct directory_options {
  address_policy addresses;                   ///< what may be dialled, as in the pool's configuration
  std::set<std::string, std::less<>> schemes; ///< ways that may be used, if there is a carrier for them
  composite_table groups;                     ///< descriptors known from configuration
  std::map<identity, std::uint8_t> trust;
  bool share_adverts = true;                          ///< pass adverts of others on to peers
  std::uint8_t established_trust = trust_default + 1; ///< nodes with at least this trust count as established
  /// Reads and verifies adverts. The simulator does it once for all nodes.
  std::function<expected<any_signed_advert>(const bytes&)> read_advert = decode_any_advert;
  routing_policies policies = {};
  std::size_t flooded_nodes = 256;  ///< in a larger network, nodes look adverts up; see internal/advert_flood.hpp
  bool order_through_others = true; ///< as in node_options
  /// A broken link or a restart ends a plain engine for its watchers, and their messages never reach its successor.
  /// Order then holds only within each stream.
  bool ends_at_loss = false;
  bool has_sessions = false; ///< peers may open sessions, which report their own losses
  /// Returns what this node answers in place of a deleted engine, if anything.
  std::function<std::optional<envelope>(const envelope& request)> answer_for_deleted = {};
  bool has_disk = true; ///< false: reliable messages need not wait for their marks
  internal::incarnation incarnation = {};
  time_ms created_ms = 0; ///< when the node has started without any data; 0: it had some
  /// Returns the operator's advert of a node or an engine, or null. Simulated nodes share one table in this way, so
  /// that each stores only the adverts that it uses.
  std::function<const any_signed_advert*(const identity&)> find_advert = {};

  // These are for internal/known_nodes.hpp.
  std::shared_ptr<peer_book> peers = {};   ///< which the rules of the node's engines read
  std::vector<identity> listed_peers = {}; ///< by the node's configuration
};

inline constexpr std::size_t domains_max = 4096;       ///< known at once
inline constexpr std::uint32_t dial_again_ms = 60'000; ///< how long other ways are used after failed dials
/// How long all dials of a node must have failed before messages take a slow way, such as a spool. Smaller: a node
/// that only restarts gets its messages with the next courier, instead of at once.
inline constexpr time_ms slow_way_after_ms = 20'000;
inline constexpr std::size_t undialable_max = 4096; ///< nodes whose failed dials are remembered
/// How many adverts a new peer gets at once, and how many of a stranger's adverts a minute are verified and passed on
/// immediately. A stranger is a node that is not established. Every node verifies what it gets, so a larger limit would
/// let a flood keep the whole network busy.
inline constexpr std::size_t shared_adverts_max = 1024; // under 1 MiB
/// Adverts of strangers beyond shared_adverts_max wait. After each interval, a few of them are verified, which takes
/// about 0.2 ms for each, and written in one commit. They are not passed on. If more were verified, a flood would take
/// more processor time from honest traffic. If fewer were, it would take longer until a new node with thousands of
/// engines is known.
inline constexpr std::uint32_t check_waiting_ms = 40;
inline constexpr std::size_t checked_at_once = 4;
inline constexpr std::size_t unchecked_bytes_max = 1 << 20; ///< of adverts that wait
/// How long new adverts are collected before they are passed on, at least. Longer: fewer frames, slower news.
inline constexpr std::uint32_t gather_news_ms = 50;
/// So many new adverts from one peer are passed on at once. Calls to a neighbour wait behind them until it has verified
/// all of them.
inline constexpr std::size_t gathered_news_max = 16;

/// The traffic of a link since it came up, and the messages that wait to be signed and sent.
struct link_load {
  std::uint64_t messages_in = 0, messages_out = 0;
  std::uint64_t bytes_in = 0, bytes_out = 0; ///< as on the wire
  std::uint64_t queued_messages = 0, queued_bytes = 0;
  time_ms measured_ms = 0;                         ///< when this was measured; 0: never
  bool is_incoming = false;                        ///< the peer dialled it
  std::optional<std::int64_t> clock_ahead_ms = {}; ///< how far the peer's clock is ahead of ours
  bool is_relayed = false;                         ///< it goes through a relay
};

/// One engine in a listing.
struct engine_info {
  identity id;
  std::string name;
  std::string type;
  identity node;
  bool local = false;
  std::vector<protocol_id> protocols; ///< none: it has ended
  std::uint64_t version = 0;
  bool is_present = false; ///< it runs on this node, a connected one, or a member that is online
  bool is_durable = false;
};

/// What a peer is to this node. Each kind has the rights of the kinds before it.
enum class peer_kind : std::uint8_t {
  stranger,
  established, ///< it shares a domain or has a raised trust level, and may use the reserves of the node's tables
  added,       ///< by the operator, so it may call the engines that admit added peers
  own,         ///< see `hanse.own-peers`; it may call and end every engine
};

/// One node in a listing.
struct peer_info {
  identity id;
  std::string name;
  std::vector<weighted_address> addresses;
  bool connected = false;
  bool pinned = false;
  std::uint8_t trust = trust_default;
  std::int32_t reputation = 0;
  measurements measured;
  link_load load;
  error trouble;                           ///< why the last attempt to connect failed
  std::vector<protocol_id> protocols = {}; ///< of its advert
  std::uint64_t backlog_bytes = 0;         ///< of its messages that wait for engines of this node
  bool is_added = false;                   ///< by the operator; an introducer is only `pinned`
  bool is_known = false;                   ///< it is added, or a member of a private domain of this node
  peer_kind kind = peer_kind::stranger;
};

class directory final : private routing_view, private way_view {
public:
  /// `scope` must outlive the directory.
  directory(router_scope& scope, directory_options options);
  ~directory() override;

  /// Restores a record of table `advert_table`. Errors: those of advert_store::restore.
  expected<unit> restore(const record& r);
  void restored(); ///< call this after the last `restore`

  // --- routes ---

  /// Errors: those of routing::decide, and why the only servers of a domain are excluded.
  expected<route> decide(route_request request);
  expected<route> route_of(const envelope& message); ///< cached until something changes, if possible

  /// Returns what `decide` would decide now, and why.
  route_explanation explain(route_request request) const;

  /// How the members of groups and domains have answered. The group table keeps it up to date.
  member_status status_of(const route_candidate& member, const route_request& request) const override;
  member_history& history() noexcept { return history_; }
  member_history::service service_of(const identity& destination, const protocol_id& protocol) const;

  /// Tells the directory how to find out whether an engine or a service of this node takes a message to a domain.
  using local_service_test = std::function<bool(const identity& domain, const protocol_id&)>;
  void ask_for_local_service(local_service_test test) { is_served_here_ = std::move(test); }

  /// Returns the engines at a node that speak the protocol, or any protocol if that has no name. Adverts do not say
  /// which domains an engine serves, so each of these may be the one that gets a message to a domain.
  std::vector<identity> servers_at(const identity& node, const protocol_id& protocol) const;

  /// Whether no engine of the node has the minor version of `protocol`, or a later one.
  bool is_older(const identity& node, const protocol_id& protocol) const;

  /// The member chooses among its servers, so the least trusted one counts.
  std::uint8_t trust_in_member(const identity& node, const protocol_id& protocol) const override;

  /// Returns why trust or a constraint has excluded a member of a domain that has a server. None if it has not.
  error exclusion_of_server(const route_request& request) const;

  bool keeps_order_through_others() const noexcept { return options_.order_through_others; }
  const directory_options& options() const noexcept { return options_; }

  /// The program has given an address of this node, which the pool dials even if the node advertises private ones.
  void note_given_address(const identity& node) { with_given_address_.insert(node); }
  identity host_of(const identity& engine) const { return store_.node_of(engine); }

  /// Returns the account that is charged for everything that this node stores for `node`. The account is established if
  /// the operator knows `node` by a ticket or by trust, or if both nodes are members of a common domain.
  account account_of(const identity& node) const;
  const domain_members* domain(const identity& id) const override;
  const std::map<identity, domain_members>& domains() const noexcept { return domains_; }
  const composite_descriptor* group(const identity& id) const override;

  /// Whether the overlays of all common domains reach `node` through others, so that none of them needs a link to it.
  bool is_distant(const identity& node) const;

  /// Whether this node talks to `node` directly in a domain that has distant members.
  bool is_overlay_neighbour(const identity& node) const;

  /// Whether `node` has no link, and only `allow_private` keeps this node from dialling it.
  bool has_only_private_addresses(const identity& node) const;

  /// Whether messages that had no route may have one now. Resets the answer to false.
  bool take_change();
  std::uint64_t changes() const noexcept { return changes_; } ///< of adverts, links and domains since the start
  std::vector<engine_moved> take_moves() { return std::exchange(moves_, {}); }

  std::optional<time_ms> next_timer() const;
  void tick(); ///< verifies adverts that wait, and passes on those that were collected

  // --- adverts ---

  /// Adds adverts from `from`, and passes new ones on to other peers. Returns how many were new. `from` is none for the
  /// operator's adverts, and this node for adverts that no peer is charged for. If there is a summary, `from` gets the
  /// adverts that it lacks. Known adverts are not verified again. If a stranger sends too many, they wait: see
  /// check_waiting_ms.
  std::size_t learn(const std::vector<bytes>& wires, const identity& from);

  /// Like `learn`, for adverts that are no part of a link's greeting, such as the result of a lookup.
  std::size_t ingest(const std::vector<bytes>& wires, const identity& from);

  /// Marks an advert as recently used, so that a full store evicts others first.
  void note_use(const identity& subject) { store_.note_use(subject); }

  /// Adds what directory_options::find_advert knows of `subject` and its node, if that is news.
  void consult(const identity& subject) {
    if (options_.find_advert) take_found(subject);
  }

  /// Advertises this node, or an engine on it.
  void add_own(any_signed_advert advert);
  void remove_own(const identity& engine);
  const std::set<identity>& own_engines() const noexcept { return local_; } ///< those that were added and not removed

  /// Advertises an engine by its public part. Connected nodes that may call it get `whole`, which has the same version.
  /// They do not pass that on, because it is not newer than what they have.
  void add_hidden(signed_engine_advert public_part, signed_engine_advert whole, internal::gate rules);

  /// Looks again at which hidden engines `node` may see, because it may call more of them now.
  void show_hidden_to(const identity& node);
  void set_domains_loading(bool are_loading);

  /// Takes back the operator's addresses of a node, unless a domain has it as an introducer.
  void unpin(const identity& node);

  std::vector<bytes> greeting() const; ///< for a new peer: this node's own adverts, and a summary of all

  /// The adverts that a node needs to answer us if it has never heard of us. At most bundle_adverts_bytes_max bytes.
  std::vector<bytes> introduction() const;

  const advert_store& adverts() const override { return store_; }
  internal::advert_flood& flood() const noexcept { return *flood_; } ///< decides which adverts go to which peers

  /// The advert of an engine, with the name and protocols of a hidden one if this node may know them. Null if unknown.
  const engine_advert* shown_advert(const identity& engine) const;

  // --- reports from other parts of the node ---

  void set_connected(const identity& node, bool up);
  /// Checks that a node has not shown on its link that it is too old. A stored advert proves nothing, because the node
  /// may have been upgraded since. Errors: those of internal::check_release.
  expected<unit> check_link_release(const identity& node) const;
  /// A connected node has a new link, which has not compared the clocks yet.
  void set_relayed(const identity& node, bool is_relayed);
  bool connected(const identity& node) const override { return connected_.contains(node); }
  bool undialable(const identity& node) const override;       ///< the last attempt to connect has failed, not long ago
  bool datagrams_failed(const identity& node) const override; ///< likewise, for a session
  /// Whether a slow carrier, such as a spool, could take the message to `node` now or when that is away.
  bool has_slow_way(const identity& node, const envelope& message) const;
  std::vector<identity> linked() const; ///< all that are connected
  void measured(const identity& node, const link_metrics& metrics, const link_load& load);
  void note(const identity& node, reputation_event event);
  void not_dialled(const identity& node, const error& why); ///< no address answered, or the node has banned us
  expected<unit> set_trust(const identity& id, std::uint8_t trust);

  /// Whether there is a carrier for the ways of `scheme`. The scheme with "://" and a node's identity reports a
  /// session: it is up, it has ended, or, if none was up, it could not be made.
  void set_carrier(const std::string& scheme, bool there);
  /// What the transport of `scheme` declares; null if this node has none.
  const transport_traits* traits_of(std::string_view scheme) const {
    return find_transport(scheme, options_.addresses.transports);
  }

  /// Whether a service has claimed `destination`. Explanations call it a topic then, unless it is a domain.
  void set_claimed(const identity& destination, bool claimed);

  /// Sets who is in a domain. Without members and introducers, the domain is forgotten. Errors: `bad_value`,
  /// `too_long`, `table_full`.
  expected<unit> set_domain(domain_members d);

  // --- listings ---
  address_origin origin_of(const identity& node) const override;
  std::vector<weighted_address> addresses_of(const identity& node) const override {
    return internal::without_zones(store_.addresses_of(node));
  }
  std::vector<peer_info> peers() const;
  std::vector<engine_info> engines() const;

private:
  // routing_view and way_view
  const identity& self() const override { return scope_.self; }
  bool is_local_engine(const identity& engine) const override { return local_.contains(engine); }
  expected<way> way_to(const identity& node, const route_request& request) const override;
  bool has_datagram_link(const identity& node) const override { return datagram_links_.contains(node); }
  bool is_away(const identity& node) const override;
  bool takes_bundles(const identity& node) const override;

  expected<route> decide_and_explain(route_request request, route_explanation* why) const;
  bool has_engine(const route_candidate& member, const route_request& request) const;
  void mark_dead_ends(route_explanation& why) const;

  struct failure {
    time_ms since_ms = 0, at_ms = 0; ///< the first and the last one in a row
    error why;
  };
  using failures = std::map<identity, failure>;
  const failure* failed_lately(const failures& table, const identity& node) const;
  void note_failure(failures& table, const identity& node, const error& why);
  expected<unit> check_clock(const identity& node) const;

  struct hidden_engine {
    std::vector<bytes> adverts; ///< its public part, and the whole one
    internal::gate rules;
    std::set<identity> shown_to = {}; ///< connected nodes
  };

  struct shown_engine {
    engine_advert advert;              ///< with the name and the protocols
    bytes note = {};                   ///< see member_adverts.cpp; empty if other members must not get it
    std::set<identity> passed_to = {}; ///< connected nodes that have the note
  };

  struct evictions {
    std::uint64_t count = 0, latest_version = 0;
  };

  struct route_key {
    identity destination, domain; ///< `domain`: the message must stay in it; none: it may go anywhere
    friend bool operator==(const route_key&, const route_key&) = default;
    struct hash {
      std::size_t operator()(const route_key& k) const noexcept {
        return std::hash<identity>{}(k.destination) * 31 + std::hash<identity>{}(k.domain);
      }
    };
  };

  void complete(const advert_summary& theirs, const identity& peer);
  bool is_stranger(const identity& from) const {
    return from == scope_.self || (from && !account_of(from).established);
  }
  void note_release(const identity& peer, const bytes& own_advert);
  bool is_known(byte_view advert) const;
  bool may_have_had(byte_view advert, const identity& from, std::uint64_t latest_evicted) const;
  bool admit(const bytes& wire, const identity& from);
  void take_found(const identity& subject);
  void check_waiting();
  void show_hidden();
  void send_withheld(const identity& peer);
  bool learn_hidden(const bytes& wire, const identity& from);
  void share_with_members(const identity& engine, const bytes& whole);
  bool take_member_note(byte_view wire, const identity& from); ///< false: it is no such note
  void pass_to_member(shown_engine& shown, const identity& node);
  void pass_on(const bytes& wire, const identity& from);
  bool put(any_signed_advert advert, advert_origin origin, const identity& from = {});
  void perform(advert_effects effects);
  template <class F>
  void run(F input) { ///< lets the store fill in its effects, and performs them
    advert_effects effects;
    input(effects);
    perform(std::move(effects));
  }
  void change();
  void publish_standing(const identity& node);
  void forget_if_gone(const identity& node);
  void note_forgotten(const advert_claim& last);
  void forget_advert(const identity& subject, advert_effects& out);
  void forget_unused(const std::vector<identity>& subjects);
  void recall_former_host(const identity& engine, advert_effects& effects) const;

  router_scope& scope_;
  directory_options options_;
  advert_store store_;
  routing routing_;
  member_history history_{scope_};
  local_service_test is_served_here_;
  std::unique_ptr<internal::advert_flood> flood_;
  std::unordered_map<route_key, route, route_key::hash> routes_; ///< decided since the last change
  std::map<identity, domain_members> domains_;
  std::set<identity> local_;                 ///< engines
  std::map<identity, hidden_engine> hidden_; ///< of this node
  std::set<identity> engines_to_show_;       ///< hidden engines that are new, or whose rules list parties
  std::set<identity> nodes_to_show_;         ///< connected nodes that may see more hidden engines than they have
  std::map<identity, shown_engine> shown_;   ///< hidden engines in the store, whose whole adverts are known
  std::set<identity> pinned_;                ///< nodes whose addresses the operator gave
  std::set<identity> with_given_address_;
  std::map<identity, error> too_old_;             ///< connected nodes that are refused
  std::set<identity> former_;                     ///< they have left a domain, and go when they have no link
  std::map<identity, advert_claim> forgotten_;    ///< the last adverts of those that have gone or were evicted
  std::map<identity, link_load> connected_;       ///< with the last measurement
  std::set<identity> datagram_links_;             ///< nodes with a datagram session
  std::map<identity, failure> without_datagrams_; ///< nodes whose last datagram session failed
  std::map<identity, failure> undialable_;        ///< until a link is up or the addresses change
  std::vector<engine_moved> moves_;
  evictions evicted_;
  rate_limiter shared_{{shared_adverts_max, 4 * shared_adverts_max, 60'000}}; ///< adverts of strangers
  std::map<identity, std::deque<bytes>> unchecked_;                           ///< those beyond that, by sender
  quota<> unchecked_bytes_{unchecked_bytes_max};
  identity checked_last_;         ///< whose advert was verified last
  time_ms check_at_ = 0;          ///< when the next ones are verified
  std::vector<advert_news> news_; ///< to be passed on at news_at_; one entry per sender
  time_ms news_at_ = 0;
  round_pace news_rounds_{2 * gather_news_ms};
  mutable account last_account_; ///< cached, because messages come in bursts from one node
  bool changed_ = false;
  std::uint64_t changes_ = 0;
};

} // namespace hanse
