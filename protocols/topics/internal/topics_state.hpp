// The state of topics, shared by its sources: topics.cpp (what its user calls), topics_membership.cpp (rosters and
// adverts). Not installed.
#pragma once

#include "hanse/protocols/topics/topics.hpp"
#include "hanse/protocols/wire/quota.hpp"

#include <set>

namespace hanse::internal {

enum class topics_kind : std::uint8_t {
  roster = 0,
  roster_ack = 1,
  adverts = 2,
  catalogue_want = 3,
  inner = 4,
  rulings_want = 5,
  rulings = 6,
  keepings = 7,
  replicas = 8
};
enum class topics_channel : std::uint8_t { dissemination = 0, forks = 1, retired = 2, log = 3 };
inline constexpr std::uint8_t topics_version = 1;

/// The kinds of signed statements about topics. A node asks for them in this order, so that it hears of an erasure
/// before it hears that the topic is there again.
enum class statement_kind : std::uint8_t { replicas, rulings, keepings };
inline constexpr std::array statement_kinds{statement_kind::replicas, statement_kind::rulings,
                                            statement_kind::keepings};
enum class statements_purpose : std::uint8_t { news = 0, question = 1, answer = 2 };

enum class statement_fate : std::uint8_t {
  taken,
  ignored,
  too_early, ///< its topic or its member is not known here yet, so it is asked for again
};

template <class T>
struct by_statement_kind {
  std::array<T, statement_kinds.size()> values = {};
  constexpr T& operator[](statement_kind kind) { return values.at(static_cast<std::size_t>(kind)); }
  constexpr const T& operator[](statement_kind kind) const { return values.at(static_cast<std::size_t>(kind)); }
};

/// The statements of one kind that this node has in a domain.
struct own_statements {
  std::optional<identity> digest; ///< none without any statement; empty: it has to be computed again
  bool differs = false;           ///< a member may have statements that we lack
  time_ms ask_at = 0;             ///< the earliest time for the next question
};

/// Those that another member has.
struct member_statements {
  identity digest;            ///< while we ask for them
  bool is_unanswered = false; ///< we have given up asking, until its next roster
  std::uint32_t tries = 0;
  time_ms answer_at = 0; ///< the earliest time at which it gets ours again
};

/// The entry of a roster whose sender has a log of each kept topic in which it takes part.
const identity& log_mark();

/// The entry of a roster whose sender also has logs of topics without a replica, which release 0.10 has not.
const identity& every_log_mark();

/// The entry of a roster whose sender has a log of this topic, but takes no part in it.
identity holder_mark(const identity& topic);

/// A topic that this node takes part in.
struct topic_instance final : payload_sink {
  topic_instance(const identity& topic, const identity& domain, live_events live)
      : topic(topic), domain(domain), live(std::move(live)) {}

  payload_verdict offer(const identity& from, const shared_bytes& payload, time_ms) override {
    return live.offer(from, payload, effects);
  }

  identity topic, domain;
  identity holder_mark = internal::holder_mark(topic);
  live_events live;
  std::unique_ptr<dissemination> spread;
  std::shared_ptr<const std::vector<subscriber_token>> subscribers =
      std::make_shared<const std::vector<subscriber_token>>(); ///< ascending
  std::set<identity> publishers;
  bool is_joined = false;                 ///< see topic_joined
  bool knows_members = false;             ///< see topic_company::has_joined
  std::vector<identity> near;             ///< the neighbours of `spread`, as of the last review
  std::set<subscriber_token> led_by_name; ///< subscribers that came while a name or a tag led to the topic
  time_ms opened_ms = 0;
  time_ms join_ms = 0;          ///< when it stops waiting for the next of the silent members
  std::uint64_t listed_in = 0;  ///< the first version of our roster that lists the topic
  time_ms due = 0;              ///< its place in `timers_`
  std::size_t cached_bytes = 0; ///< its part of `cached_bytes_`
  live_effects effects;         ///< collected during a call
  dissemination_effects spread_effects;
};

/// Another member of a domain.
struct roster_entry {
  std::optional<std::uint64_t> version; ///< of its roster; none: not received yet
  std::set<identity> topics;
  time_ms heard_ms = 0;
  std::optional<time_ms> down_ms;  ///< since when its link is gone
  std::optional<digest> catalogue; ///< hash of the adverts that it knows, while they differ from ours
  bool is_distant = false;         ///< the domain's overlay carries its roster and ours
  bool is_away = false;            ///< the overlay does not reach it
  by_statement_kind<member_statements> statements;
  std::optional<time_ms> roster_ms; ///< when it last sent a roster itself, so with its digests
  // delivery of our roster to it
  std::uint64_t sent = 0;
  std::uint64_t acked = 0;
  std::uint64_t received = 0; ///< the highest version that it has ever acknowledged
  bool lacks_digests = false; ///< they have changed since it was sent, although its version has not
  time_ms send_at = 0;
  time_ms sent_ms = 0;
  std::uint32_t retry_ms = 0;
};

struct roster_domain {
  topic_domain view;
  std::map<identity, roster_entry> members; ///< without this node
  std::uint64_t version = 0;                ///< of our roster
  std::uint64_t taken = 0;                  ///< the version that `take_rosters` has returned
  std::optional<digest> catalogue;          ///< of our adverts; none: it has to be computed again
  time_ms due = UINT64_MAX;                 ///< earliest time for the next roster or request for adverts
  time_ms catalogue_at = 0;                 ///< earliest time for the next request for adverts
  identity catalogue_asked;                 ///< the member that got the last one
  std::uint32_t catalogue_tries = 0;
  std::map<identity, time_ms> catalogue_sent; ///< when our adverts were last sent to each member
  by_statement_kind<own_statements> statements;
  time_ms began_ms = 0;
};

/// The place of an advert in its table.
struct advert_place {
  identity teller;       ///< the member that has told of it first; none: this node
  bool is_named = false; ///< see is_named_topic
  time_ms used_ms = 0;
};

struct kept_ruling {
  signed_topic_ruling ruling;
  time_ms seen_ms = 0; ///< see topic_standing
};

inline bool is_ended_automatic(const topic_keeping& k) {
  return !k.keeps && is_automatic(k.retention);
}

struct tag_subscription {
  identity domain;
  std::string tag;
  subscriber_token token = 0;
};

} // namespace hanse::internal

namespace hanse {

class topics::impl {
public:
  impl(const identity& self, event_verifier& verifier, random_source& random, dissemination_registry registry,
       const topics_config& config)
      : self_(self), verifier_(verifier), random_(random), registry_(std::move(registry)), config_(config),
        told_(config.adverts_max), keeping_shares_(config.keepings_max), replica_shares_(config.keepings_max) {}

  using instance = internal::topic_instance;
  using domain_state = internal::roster_domain;

  // topics.cpp
  expected<instance*> open(const identity& topic, time_ms now, topics_effects& out);
  void close_if_unused(const identity& topic, time_ms now, topics_effects& out);
  expected<unit> subscribe(const identity& topic, subscriber_token token, time_ms now, topics_effects& out);
  void subscribe_waiting(const identity& topic, time_ms now, topics_effects& out);
  void unsubscribe(const identity& topic, subscriber_token token, time_ms now, topics_effects& out);
  bool is_uninvited(const instance& i, const identity& publisher) const;
  void deliver(const instance& i, topic_event event, topics_effects& out) const;
  void count_cache(instance& i);
  expected<identity> add_advert(byte_view wire, time_ms now, topics_effects& out);
  void perform(instance& i, time_ms now, topics_effects& out);
  static void wrap(const identity& to, const identity& topic, internal::topics_channel channel, byte_view body,
                   topics_effects& out);
  bool may_publish(const identity& topic, const identity& publisher) const;
  void refresh_members(instance& i, time_ms now, topics_effects& out);
  static void follow_neighbours(instance& i, topics_effects& out);
  void join_if_ready(instance& i, time_ms now, topics_effects& out);
  static std::optional<time_ms> next_timer(const instance& i);
  void remove(const identity& topic);
  expected<unit> receive_inner(const identity& from, msgpack_reader& in, time_ms now, topics_effects& out);

  // topics_membership.cpp
  expected<unit> receive_roster(const identity& from, msgpack_reader& in, time_ms now, topics_effects& out);
  expected<unit> receive_ack(const identity& from, msgpack_reader& in, time_ms now, topics_effects& out);
  expected<unit> receive_adverts(const identity& from, msgpack_reader& in, time_ms now, topics_effects& out);
  expected<unit> receive_catalogue_want(const identity& from, msgpack_reader& in, time_ms now, topics_effects& out);
  void roster_changed(const identity& domain, time_ms now);
  void tell_roster(domain_state& d, internal::roster_entry& m, time_ms when);
  void send_rosters(time_ms now, topics_effects& out);
  void send_roster(const identity& domain, domain_state& d, const identity& to, time_ms now, topics_effects& out);
  std::vector<identity> own_topics(const identity& domain) const;
  void follow_overlay(domain_state& d, time_ms now);
  void introduce(const instance& i, const identity& to, time_ms now, topics_effects& out);
  bool take_advert(signed_topic_advert advert, const std::optional<identity>& from, time_ms now, topics_effects& out);
  void send_adverts(const identity& to, const std::vector<byte_view>& wires, topics_effects& out);
  void compare_catalogue(const identity& domain, domain_state& d, const identity& from, const digest& theirs,
                         time_ms now, topics_effects& out);
  void want_catalogue(const identity& domain, domain_state& d, time_ms now, topics_effects& out);
  const digest& catalogue_of(const identity& domain);
  std::vector<identity> nodes_of(const identity& domain, const identity& topic) const;
  domain_state* domain_with(const identity& domain, const identity& member);

  // topics_eviction.cpp
  bool take_place(const topic_advert& advert, const identity& teller, time_ms now);
  bool is_in_use(const topic_advert& advert) const;
  bool may_forget(const topic_advert& advert) const;
  bool forget_idlest(const std::optional<identity>& teller, time_ms now);

  // topics_forks.cpp
  void take_fork(instance& i, const fork_proof& proof, topics_effects& out);
  static void send_forks(const instance& i, const identity& to, topics_effects& out);
  expected<unit> receive_fork(instance& i, const identity& from, byte_view body, topics_effects& out);

  // topics_logs.cpp
  void review_logs(const std::set<identity>& listed, topics_effects& out) const;

  // topics_ownership.cpp
  const internal::kept_ruling* ruling_of(const topic_advert& advert) const; ///< null unless it is valid
  bool is_signed_by_topic(const topic_ruling& ruling) const;
  bool is_final(const topic_domain& view, const topic_ruling& ruling) const;
  bool is_valid_in(const topic_domain& view, const topic_ruling& ruling) const;
  bool prevails_in(const topic_domain& view, const topic_ruling& a, const topic_ruling& b) const;
  bool erases(const topic_ruling& ruling) const;
  bool is_in_force(const topic_domain& view, const topic_ruling& ruling) const;
  bool is_removed(const topic_advert& advert) const;
  expected<unit> check_renaming(byte_view wire) const;
  expected<unit> check_removal(byte_view wire) const;
  topic_standing standing_of(const topic_advert& advert) const;
  void follow_tags(const topic_advert& advert, time_ms now, topics_effects& out);
  void keep_ruling(signed_topic_ruling ruling, time_ms now, topics_effects& out);
  void rule(const topic_advert& advert, topic_verdict verdict, const key_pair& key, time_ms now, topics_effects& out);
  std::vector<byte_view> valid_rulings(const identity& domain) const;
  expected<internal::statement_fate> take_ruling(const identity& domain, byte_view wire, time_ms now,
                                                 topics_effects& out);

  // topics_replica_set.cpp
  bool is_valid(const topic_keeping& keeping) const;
  bool knows_keepers(const domain_state& d, time_ms now) const;
  bool store_keeping(signed_topic_keeping keeping);
  std::vector<byte_view> valid_keepings(const identity& domain) const;
  expected<internal::statement_fate> take_keeping(const identity& domain, byte_view wire, time_ms now,
                                                  topics_effects& out);

  // topics_replicas.cpp
  bool is_valid(const replica_record& record) const;
  time_ms ended_removal_ms(const identity& topic) const;
  time_ms erased_by_removal(const identity& topic, const std::vector<topic_keeping>& keepings) const;
  bool store_replica_record(signed_replica_record record);
  std::vector<byte_view> valid_replica_records(const identity& domain) const;
  expected<internal::statement_fate> take_replica_record(const identity& domain, byte_view wire, time_ms now,
                                                         topics_effects& out);

  // topics_statements.cpp
  std::vector<byte_view> valid_statements(internal::statement_kind kind, const identity& domain) const;
  const identity& digest_of(internal::statement_kind kind, const identity& domain);
  void note_change(internal::statement_kind kind, const identity& domain);
  void tell_digests(domain_state& d, bool only_in_overlay, time_ms now); ///< by sending the roster again
  void send_statements(internal::statement_kind kind, const identity& to, const identity& domain,
                       internal::statements_purpose purpose, const std::vector<byte_view>& wires, topics_effects& out);
  /// Takes the digests out of what a roster lists.
  void compare_statements(const identity& domain, domain_state& d, const identity& from, std::set<identity>& listed,
                          time_ms now, topics_effects& out);
  void want_statements(internal::statement_kind kind, const identity& domain, domain_state& d, time_ms now,
                       topics_effects& out);
  expected<internal::statement_fate> take_statement(internal::statement_kind kind, const identity& domain,
                                                    byte_view wire, time_ms now, topics_effects& out);
  expected<unit> receive_statements(internal::topics_kind message, const identity& from, msgpack_reader& in,
                                    time_ms now, topics_effects& out);

  identity self_;
  event_verifier& verifier_;
  random_source& random_;
  dissemination_registry registry_;
  topics_config config_;
  std::map<identity, domain_state> domains_;
  std::map<identity, signed_topic_advert> adverts_;
  std::map<identity, internal::advert_place> places_; ///< of `adverts_`
  quota<> told_;                                      ///< these places, charged to their tellers
  std::vector<topic_advert> forgotten_;
  std::map<std::pair<identity, identity>, internal::kept_ruling> rulings_; ///< by domain and topic of an advert
  /// By domain and topic, and then by member.
  std::map<std::pair<identity, identity>, std::map<identity, signed_topic_keeping>> keepings_;
  std::map<std::pair<identity, identity>, std::map<identity, signed_replica_record>> replicas_; ///< likewise
  quota<> keeping_shares_, replica_shares_;
  std::map<identity, std::unique_ptr<instance>> instances_;
  std::map<identity, identity> logged_; ///< the topics of which this node has a log, with their holder marks
  std::size_t cached_bytes_ = 0; ///< of the instances, as of the last flush
  std::set<identity> touched_;                    ///< instances that had input since the last flush
  std::set<std::pair<time_ms, identity>> timers_; ///< of the instances, as of the last flush
  std::map<identity, std::set<subscriber_token>> waiting_; ///< by topic without an advert
  std::vector<internal::tag_subscription> tags_;
};

} // namespace hanse
