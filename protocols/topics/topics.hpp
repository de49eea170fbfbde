// The topics of a node: which exist, which nodes take part in them, publishing and subscribing. Start here. For every
// topic in which this node takes part, there is a dissemination protocol (the way through the network) and live_events,
// which checks what it brings. The topic's log (domains/history) orders and repairs. Members and settings of domains
// come in as `topic_domain`. Layout: topics_membership.cpp.
//
// A node takes part in a topic while it has a subscriber or publisher there. It sends a list of its topics (a roster)
// to all members of the domain until they acknowledge it, and repeats it now and then. So events travel only among the
// nodes that take part. Adverts of topics go to all members of their domain.
//
// If the domain has an overlay, a node sends its roster to its neighbours and to the nodes that it talks to in a topic.
// The overlay brings it to the others, and adverts travel from neighbour to neighbour.
#pragma once

#include "hanse/protocols/dissemination/rings.hpp"
#include "hanse/protocols/topics/live_events.hpp"
#include "hanse/protocols/topics/topic_advert.hpp"
#include "hanse/protocols/topics/topic_keeping.hpp"
#include "hanse/protocols/topics/topic_ruling.hpp"

#include <variant>

namespace hanse {

/// The protocol of this machine's messages between nodes.
inline constexpr std::string_view topics_protocol_name = "hanse.topics";

/// Whether a body of that protocol belongs to the dissemination of a topic, which carries events that their publishers
/// have signed. Reads only its header.
bool is_dissemination(byte_view body) noexcept;

/// Whether a body of that protocol has records of log replicas. Reads only its header.
bool has_replica_records(byte_view body) noexcept;

/// A full table of adverts keeps a name-only topic for at least this long after its last use at this node.
inline constexpr std::uint32_t topic_advert_lease_ms = 20'000;

/// Limits and timers.
struct topics_config {
  std::size_t adverts_max = 4096;      ///< over all domains; see `take_forgotten`
  std::size_t instances_max = 1024;    ///< topics that this node takes part in
  std::size_t subscribers_max = 4096;  ///< of one topic at this node
  std::uint32_t roster_retry_ms = 500; ///< doubles up to roster_retry_max_ms until acknowledged
  std::uint32_t roster_retry_max_ms = 30'000;
  std::uint32_t roster_refresh_ms = 300'000;
  std::uint32_t roster_life_ms = 900'000; ///< a node that was silent for this long counts as taking part in nothing
  std::uint32_t roster_wait_ms = 2000;    ///< how long a node waits for the first roster of a member
  std::uint32_t catalogue_ms = 500;       ///< between two requests for the adverts of a domain; doubles after four
  std::size_t keepings_max = 65'536;      ///< pairs of a topic and a member that keeps it, or has kept it
  std::size_t cache_bytes_max = SIZE_MAX; ///< of the parcels that the trees of all topics keep for their neighbours
};

/// The levels of members, as their domain has them. A smaller number ranks higher.
inline constexpr std::uint8_t topic_level_owner = 0, topic_level_lowest = 254, topic_level_none = 255;

/// What this machine needs to know about a domain.
struct topic_domain {
  std::vector<identity> members;             ///< in any order; may include this node
  std::string dissemination = "full-mesh/1"; ///< a name in the registry
  dissemination_params params;
  std::function<bool(const identity& publisher)> may_publish; ///< if an advert names no publishers; empty: all may
  std::map<identity, overlay_member> overlay = {}; ///< the members that follow the domain's overlay, if it has one
  std::function<std::uint8_t(const identity& node)> level_of = {}; ///< empty: all have topic_level_lowest
  std::uint8_t publish_level_max = topic_level_lowest;             ///< members up to this level can vouch for a topic
  std::uint8_t remove_level_max = 0;                               ///< members up to this level can also remove one
  std::vector<identity> departed_voluntarily = {};                 ///< former members whose keepings do not count
};

/// Identifies a subscriber at this node. The host chooses it (for an actor or a connection).
using subscriber_token = std::uint64_t;

/// Deliver this unreliable event to the subscribers `to`.
struct topic_deliver {
  topic_event event;
  std::shared_ptr<const std::vector<subscriber_token>> to;
};

/// A message from the topic's log at `from` to ours (domains/history/internal/kept_topic.hpp).
struct topic_log_body {
  identity topic, from;
  bytes body;
};

/// A member has begun, changed or ended its keeping of a topic. Store the bytes for `restore_keeping`.
struct topic_kept {
  signed_topic_keeping keeping;
};

/// The company of a topic may have changed.
struct topic_review {
  identity topic;
  std::optional<signed_replica_record> record = {}; ///< a new one; store its bytes for `restore_replica_record`
};

/// The members that can be reached send the events of `topic` to this node from now on.
struct topic_joined {
  identity topic;
};

/// A publisher contradicted itself. None of its events are delivered in `topic` any more.
struct topic_forked {
  identity topic;
  identity publisher;
  fork_proof proof;
};

/// An advert is new or has a higher version. Store its bytes for `add_advert` after a restart.
struct topic_known {
  signed_topic_advert advert;
};

/// A ruling has replaced the earlier one for its domain and topic. Keep `stored` for `restore_ruling`.
struct topic_ruled {
  topic_ruling ruling;
  bytes stored;
};

using topics_effect = std::variant<peer_message, topic_deliver, topic_joined, topic_forked, topic_known, topic_parcel,
                                   peer_faulted, topic_ruled, topic_log_body, topic_kept, topic_review>;
using topics_effects = std::vector<topics_effect>;

/// The claim that a topic has to its name and tags.
struct topic_standing {
  identity creator = {};                 ///< the member that vouches for it; none if no member with the permission does
  std::uint8_t level = topic_level_none; ///< of the creator
  time_ms created_ms = 0;                ///< by the creator's clock
  time_ms seen_ms = 0;                   ///< when this node learned that a member vouches for it
  /// Whether its name and tags count. Without a creator they do not if it lists a publisher that lacks the permission.
  bool is_listed = false;
  bool is_removed = false;
};

struct topic_info {
  signed_topic_advert advert;
  std::vector<identity> nodes; ///< nodes that are known to take part, ascending
  bool here = false;           ///< this node takes part
  bool joined = false;
  multicast_stats multicast;
  dissemination_stats dissemination;
  std::vector<identity> neighbours = {}, eager = {}; ///< of the dissemination protocol here
  topic_standing standing = {};
};

/// A topic's local users and its peers: who uses it at this node, and with whom its log is reconciled.
struct topic_company {
  std::vector<subscriber_token> subscribers = {};
  bool has_publishers = false;
  bool has_joined = false;            ///< this node has heard which members have logs, or has waited long enough
  std::vector<identity> near = {};    ///< the neighbours in the topic, unless their link is down
  std::vector<identity> holders = {}; ///< other members that have a log and can be reached
  std::vector<identity> further = {}; ///< members that have a log, and whose link is down
};

/// The statements of ended automatic keepings that a node has forgotten.
struct forgotten_keepings {
  std::vector<topic_keeping> statements;
  bool has_more = false; ///< others are not old enough yet
};

/// Handles all topics of a node. Not thread-safe. Sans-IO. `now` must not go backwards.
///
/// Use: call `domain_changed` and `add_advert` for what is known, then pass in inputs. Call `flush` after each burst of
/// them: it signs the published events and sends what was collected. Call `tick` when `next_timer` is due. Messages go
/// out as `peer_message` and come in through `receive`.
class topics {
public:
  /// `verifier` and `random` must outlive the machine.
  topics(const identity& self, event_verifier& verifier, random_source& random,
         dissemination_registry registry = dissemination_registry::builtin(), const topics_config& config = {});
  ~topics();
  topics(topics&&) noexcept;
  topics& operator=(topics&&) noexcept;

  // --- domains and adverts ---

  /// Adds or changes a domain of this node. A change of the dissemination protocol or its parameters restarts the
  /// domain's topics here. Errors: those of dissemination_registry::make, with nothing changed.
  expected<unit> domain_changed(const identity& domain, topic_domain view, time_ms now, topics_effects& out);
  void domain_left(const identity& domain);
  bool is_in(const identity& domain) const;

  /// Returns the rosters of this node that have changed since the last call, by domain. The host passes them to the
  /// overlays, and they arrive at other members in `topic_domain::overlay`.
  std::vector<std::pair<identity, bytes>> take_rosters();

  /// Adds an advert from a configuration, a store or a command, and sends it to the domain's members if it is new.
  /// Errors: those of decode_topic_advert; `stale` (a higher version is known), `table_full`.
  expected<unit> add_advert(byte_view wire, time_ms now, topics_effects& out);

  /// Returns the topics that this node has forgotten since the last call. Erase their stored adverts and rulings.
  ///
  /// A full table of adverts forgets the name-only topic that has been unused for the longest time, because any member
  /// can derive its advert again. Adding a known advert counts as a use.
  std::vector<topic_advert> take_forgotten();

  /// Adds an advert like `add_advert`, and vouches for it with this node's `key`. That counts while the node may
  /// publish in the domain. Errors also: `permission_denied` (the topic is removed, and this node may not undo that).
  expected<unit> create(byte_view wire, const key_pair& key, time_ms now, topics_effects& out);

  /// Vouches for a named topic that this node uses, unless a member vouches for it or for another topic of its name.
  /// This protects the names of topics that Hanse 0.4 has created.
  void adopt(const identity& topic, const key_pair& key, time_ms now, topics_effects& out);

  /// Removes a topic at all members. Its advert stays, so that it cannot return. Errors: `not_found`,
  /// `permission_denied`.
  expected<unit> remove(const identity& topic, const key_pair& key, time_ms now, topics_effects& out);

  /// Takes a removal that the domain's owner or the topic's own key has signed, which also erases the topic's events at
  /// all members. Errors: those of decode_topic_ruling, `not_found`, `permission_denied`, `stale`.
  expected<unit> erase(byte_view ruling, time_ms now, topics_effects& out);

  bool is_removed(const identity& topic) const;

  /// Whether the topic is removed in such a way that this node has to erase its log.
  bool is_erased(const identity& topic) const;

  /// Restores what a `topic_ruled` had. Errors: those of decode_topic_ruling.
  expected<unit> restore_ruling(byte_view stored);

  const signed_topic_advert* find(const identity& topic) const;
  std::vector<identity> all_topics() const;                      ///< topics with an advert, ascending
  std::vector<identity> topics_of(const identity& domain) const; ///< ascending
  std::vector<identity> tagged(const identity& domain, std::string_view tag) const; ///< ascending
  std::optional<topic_info> info(const identity& topic) const;

  /// Whether `publisher` may publish in the topic, as far as this node knows.
  bool may_publish(const identity& topic, const identity& publisher) const;

  /// The members that say that `publisher` publishes from them. Empty if this node does not take part in the topic.
  std::vector<identity> hosts_of(const identity& topic, const identity& publisher) const;

  /// How far the recent chains of the topic are in its log; empty if this node does not take part.
  std::vector<chain_mark> marks(const identity& topic) const;

  // --- subscribing ---

  /// Subscribes `token`. If the topic's advert or domain is not known yet, the subscription begins when it is.
  /// Errors: `already_exists`, `table_full`.
  expected<unit> subscribe(const identity& topic, subscriber_token token, time_ms now, topics_effects& out);

  /// Subscribes to all listed topics with the tag, also to those whose adverts come later. Errors: `bad_value` (not a
  /// tag), `table_full`.
  expected<unit> subscribe_tag(const identity& domain, const std::string& tag, subscriber_token token, time_ms now,
                               topics_effects& out);

  void unsubscribe(const identity& topic, subscriber_token token, time_ms now, topics_effects& out);
  void unsubscribe(subscriber_token token, time_ms now, topics_effects& out); ///< from everything

  // --- publishing ---

  /// Adds a publisher at this node. `epoch` must be higher after each restart (message_clock).
  /// Errors: `not_found` (no such topic or domain), `permission_denied`, `already_exists`, `table_full`.
  expected<unit> add_publisher(const identity& topic, std::shared_ptr<event_signer> signer, std::uint64_t epoch,
                               time_ms now, topics_effects& out);

  bool has_publisher(const identity& topic, const identity& publisher) const;

  /// Ends the publishers of a topic here. Without a subscriber, the node leaves the topic. Call `flush` before it.
  void remove_publishers(const identity& topic, time_ms now, topics_effects& out);

  /// Whether this node takes part in the topic, or has a free place for it.
  bool has_room_for(const identity& topic) const;

  /// Whether few places are left for the topics that a tag or an awaited advert brings.
  bool is_crowded() const;

  /// Queues an unreliable event. `flush` sends it, and delivers it to the subscribers here.
  /// Errors: `not_found`, `too_long`, `queue_full`, `permission_denied`.
  expected<unit> publish_unreliable(const identity& topic, const identity& publisher, shared_bytes body);

  // --- log replicas and logs ---

  /// Tells all members that this node keeps a topic. Without a retention, it ends that.
  /// Errors: `not_found`, `table_full`.
  expected<unit> keep(const identity& topic, const std::optional<topic_retention>& retention, bool has_disk,
                      const key_pair& key, time_ms now, topics_effects& out);

  /// Restores what a `topic_kept` had. Errors: those of decode_topic_keeping, `table_full`.
  expected<unit> restore_keeping(byte_view wire);

  /// Frees the places of automatic keepings that have ended long enough ago. Erase their stored bytes. If a member
  /// brings back an earlier statement, its signer ends the keeping again.
  forgotten_keepings forget_ended_keepings(time_ms now);

  /// Returns the statements that count, also of members that have ended their keeping.
  std::vector<topic_keeping> keepings(const identity& topic) const;

  /// Signs this node's record about a topic anew if `change` changes it. Error: `table_full`.
  expected<unit> update_replica_record(const identity& topic, const std::function<void(replica_record&)>& change,
                                       const key_pair& key, time_ms now, topics_effects& out);

  /// Restores what a `topic_review` had. Errors: those of decode_replica_record, `table_full`, `clock_skew` (it would
  /// erase events that are still to come, so drop it).
  expected<unit> restore_replica_record(byte_view wire, time_ms now);

  std::map<identity, replica_record> replica_records(const identity& topic) const; ///< by member

  /// Returns the date until which the events of a topic are erased, or 0.
  time_ms erased_ms(const identity& topic) const;

  /// False while the members that can be reached may still tell this node of keepers.
  bool knows_keepers(const identity& domain, time_ms now) const;

  /// Returns how many other members have shown since `since_ms` that this node has all their keepings.
  keeper_agreement agreement_on_keepers(const identity& domain, time_ms since_ms) const;

  topic_company company_of(const identity& topic) const;

  /// Whether a node's log is believed about publishers that have lost their permission since.
  bool may_vouch(const identity& topic, const identity& node) const;

  /// Whether a name has led the subscriber to this topic, and the topic's key has brought in the publisher afterwards.
  bool is_uninvited(const identity& topic, subscriber_token token, const identity& publisher) const;

  /// Whether a publisher is neither a member nor listed by the topic, so that its chains have ended.
  bool has_departed(const identity& topic, const identity& publisher) const;

  /// Says whether this node has a log of the topic. Members may ask that log even while this node takes no part.
  void set_logged(const identity& topic, bool has_log, time_ms now);

  /// These three do nothing unless this node takes part in the topic. The log calls them for the events that it has
  /// stored, for the parcels among them that were published here, and for a fork that it has found.
  void note_logged(const identity& topic, const chain_mark& top);
  void broadcast(const identity& topic, const shared_bytes& parcel, time_ms now, topics_effects& out);
  void report_fork(const identity& topic, const fork_proof& proof, topics_effects& out);

  /// Sends `body` to the topic's log at `to`.
  static void tell_log(const identity& to, const identity& topic, byte_view body, topics_effects& out);

  /// Returns a body for `receive` for each advert and each statement of a domain, the adverts first.
  std::vector<bytes> statements_of(const identity& domain) const;

  // --- network ---

  /// Handles a body of `topics_protocol_name` from another node. Errors: those of msgpack_reader and of the parts,
  /// `permission_denied` (not a member of the domain), `not_found` (this node does not take part in the topic).
  expected<unit> receive(const identity& from, byte_view body, time_ms now, topics_effects& out);

  /// The domain that a body belongs to, received or sent. The host must let it travel within that domain only. Reads
  /// only the header; none if the body is malformed or its topic unknown.
  std::optional<identity> domain_of(byte_view body) const;

  void peer_up(const identity& peer, time_ms now, topics_effects& out);
  void peer_down(const identity& peer, time_ms now, topics_effects& out);

  void flush(time_ms now, topics_effects& out);
  void tick(time_ms now, topics_effects& out);
  std::optional<time_ms> next_timer() const;

private:
  class impl;
  std::unique_ptr<impl> impl_;
};

} // namespace hanse
