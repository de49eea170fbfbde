// Causal reliable multicast of one topic at one node: every event is delivered once, after all events that it depends
// on, or a gap is reported. dissemination.hpp brings events through the network and may lose, repeat and reorder them.
// topics.hpp has all topics of a node. Sans-IO. Sources: dependencies on the heads of the causal past as in Peterson et
// al., "Preserving and using context information in interprocess communication" (Psync, 1989); digests and repair as in
// Birman et al., "Bimodal multicast" (1999).
//
// The guarantee for events of mode `causal`: until it restarts, a node that has joined delivers each event of each
// authorised publisher to its subscribers exactly once, and never before an event that it depends on. This holds while
// some reachable node still has the events that another one misses, since stores are bounded. Events that no node has
// any more are skipped after `give_up_ms`, and always reported as `multicast_gap`.
//
// Events of unauthorised publishers are not delivered. A publisher may be authorised before this node learns of it. So
// events that depend on an unauthorised publisher wait for `stranger_ms`. After that, the dependency is skipped, and
// reported as a gap.
//
// A publisher that signs two events for the same place in its chain has forked. Nodes that have the proof deliver none
// of its events any more.
//
// A node with more than `chains_max` chains forgets those of publishers that may no longer publish. If such a publisher
// is authorised again, its events may come again. The caller recognises them by its subscribers' cursors.
//
// A node that joins asks members how far the chains are, and for at most `history` of the latest events. Everything
// that is published after `multicast_joined` is delivered.
#pragma once

#include "hanse/protocols/dissemination/dissemination.hpp"
#include "hanse/protocols/topics/multicast_control.hpp"
#include "hanse/protocols/wire/capacity.hpp"

#include <variant>

namespace hanse {

/// Limits and timers.
struct multicast_config {
  std::size_t chains_max = 4096;            ///< then those of unauthorised publishers are forgotten
  std::size_t chains_per_publisher_max = 4; ///< the latest epochs; older ones are over
  std::size_t rumours_max = 64;             ///< chains that others mentioned, but of which no event was verified
  std::size_t pending_max = 4096;           ///< received events that wait for others
  std::size_t pending_bytes_max = 16 * 1024 * 1024;
  std::size_t store_events_max = 16'384; ///< delivered events kept for others
  std::size_t store_bytes_max = 32 * 1024 * 1024;
  std::size_t publish_queue_max = 8192; ///< events that wait for `flush`
  std::uint32_t digest_ms = 1000;
  std::uint32_t digest_rounds = 8;       ///< digests after the last change; then one every idle_digest_ms
  std::uint32_t idle_digest_ms = 10'000; ///< finds events that a partition hid
  std::size_t digest_fanout = 3;         ///< peers that get a digest
  std::uint32_t digest_reply_ms = 200;   ///< a peer gets one answer to its digests in this time
  std::uint32_t want_delay_ms = 20;      ///< before a missing event is requested, since it may only be late
  std::uint32_t want_timeout_ms = 200;   ///< then the next source is asked; grows by half each time
  std::uint32_t want_timeout_max_ms = 2000;
  std::uint32_t give_up_ms = 30'000;      ///< then an event is skipped if half of the members (at most 16) lack it
  std::uint32_t give_up_max_ms = 600'000; ///< then it is skipped in any case
  std::uint32_t stranger_ms = 10'000;     ///< how long events wait for one of an unauthorised publisher
  std::uint32_t join_timeout_ms = 300;    ///< then the next member is asked
  std::uint32_t join_tries = 10;          ///< members asked without success; then the node starts alone
  std::uint32_t join_alone_ms = 1000;     ///< how long a node waits for members, unless `confirm_peers` is called
  std::uint64_t answer_bytes_per_second = 8 << 20; ///< to each peer, in answer to its wants and joins
  internal::capacity books = {}; ///< of the node; they note who holds the tables, whose sizes stand above
};

/// Where the signed bytes of an event are, for code that keeps them longer than this machine does.
struct parcel_place {
  std::shared_ptr<const event_parcel> parcel; ///< null for unreliable events
  std::uint32_t index = 0;
};

/// Deliver this event to the local subscribers, in the order of these effects.
struct multicast_deliver {
  topic_event event;
  digest id;
  parcel_place where = {};
  std::uint32_t age = 0; ///< of an event from before the join: 1 for the latest, 2 for the one before it
};

/// A join event took its place in that order. Subscribers do not get it, but a log of the topic needs it.
struct multicast_pass {
  topic_event event;
  parcel_place where;
};

/// Consecutive events that a log of the topic has stored.
struct logged_events {
  chain_range range;
  std::shared_ptr<const event_parcel> parcel = {}; ///< null: the events are passed over
  std::span<const std::uint32_t> places = {};      ///< of the events in the parcel
  bool is_own = false;                             ///< they were published here, and are still to be sent
};

/// Pass this parcel to the dissemination protocol.
struct multicast_broadcast {
  shared_bytes parcel;
};

/// Reports skipped events. Either no reachable node has them, or their publisher is unauthorised.
struct multicast_gap {
  chain_range lost;
};

/// `publisher` signed contradictory events. None of its events are delivered any more.
struct multicast_forked {
  identity publisher;
  fork_proof proof;
};

/// The sequence numbers of a publisher's last event, and of the last one that another node is known to have.
struct publisher_progress {
  std::uint64_t published = 0, handed_over = 0;
  std::uint64_t epoch = 0; ///< of their chain
};

/// This node has joined. Everything that is published from now on is delivered.
struct multicast_joined {};

using multicast_effect = std::variant<multicast_deliver, multicast_pass, multicast_broadcast, peer_message,
                                      multicast_gap, multicast_forked, multicast_joined, peer_faulted>;
using multicast_effects = std::vector<multicast_effect>;

struct multicast_stats {
  std::uint64_t published = 0, delivered = 0, duplicates = 0, invalid = 0, unauthorised = 0, forked = 0;
  std::uint64_t repaired = 0, wants_sent = 0, refused = 0, digests_sent = 0, gaps = 0, dropped = 0;
  std::size_t pending = 0, stored = 0, chains = 0;
};

/// Handles one topic. Not thread-safe. Effects are appended to `out` and must be performed in order. `now` must not go
/// backwards. Errors of peers are returned or counted, never thrown.
///
/// Use: call `peers_changed` and `start`, then pass in inputs. Call `flush` after each burst of `publish`, and `tick`
/// when `next_timer` is due.
class causal_multicast {
public:
  /// `verifier` and `random` must outlive the machine. `self` is this node.
  causal_multicast(const identity& topic, const identity& self, event_verifier& verifier, random_source& random,
                   const multicast_config& config = {});
  ~causal_multicast();
  causal_multicast(causal_multicast&&) noexcept;
  causal_multicast& operator=(causal_multicast&&) noexcept;

  /// Sets who may publish; everybody may until then. This is called for each parcel, so it should be fast.
  void authorise(std::function<bool(const identity& publisher)> may_publish);

  /// Sets the other nodes of this topic, and those that the dissemination protocol talks to, which are asked first for
  /// missing events. Messages of other nodes are refused.
  void peers_changed(std::vector<identity> members, std::vector<identity> near, time_ms now);

  /// Sets whether digests go to the near nodes only, and become rarer while nothing happens. The caller must then call
  /// `peer_up`, and see to it that this node has a link to another node now and then.
  void keep_near(bool wanted);

  /// A link to `peer` has come up, perhaps after a partition. With `keep_near`, the peer gets a digest.
  void peer_up(const identity& peer, time_ms now, multicast_effects& out);

  /// Begins to join. `history`: how many events from before the join are wanted, at most join_history_max.
  void start(std::uint32_t history, time_ms now);

  /// Says that `peers_changed` has named everybody who takes part. A node that is alone then joins without waiting.
  void confirm_peers(time_ms now);

  /// Continues from marks that this node had before a restart, instead of `start`.
  void resume(const std::vector<chain_mark>& marks, time_ms now, multicast_effects& out);

  /// How far each chain was delivered; for `resume`.
  std::vector<chain_mark> marks() const;
  std::uint64_t mark_of(const chain_key& chain) const;

  // --- beside a log ---

  /// Sets how far each chain is in the node's log of the topic. No event waits for one that the log has.
  void rely_on_log(std::function<std::uint64_t(const chain_key&)> top_of);

  /// Counts events of the log as delivered, without an effect for them. Other nodes can then get them from here.
  void follow_log(const logged_events& events, time_ms now, multicast_effects& out);

  // --- publishing ---

  /// Adds a publisher on this node, or begins its next life. `epoch` must be higher in each life, e.g. from
  /// message_clock; at most wire_number_max.
  /// Errors: `already_exists`, `table_full`.
  expected<unit> add_publisher(std::shared_ptr<event_signer> signer, std::uint64_t epoch);

  /// Queues an event. `flush` signs it, sends it, and delivers it here.
  /// Errors: `not_found` (no such publisher), `too_long`, `queue_full`, `permission_denied` (it may not publish).
  expected<unit> publish(const identity& publisher, shared_bytes body, event_mode mode, time_ms now);

  /// Ends a burst: signs the queued events in as few parcels as possible.
  void flush(time_ms now, multicast_effects& out);

  /// For a node that is about to stop: offers the events that were published here to a few other nodes, and asks how
  /// far they are. Returns how many events no other node is known to have. Call it again until that is 0.
  std::uint64_t hand_over(multicast_effects& out);

  /// Returns how far a publisher of this node is, as of the last `flush`.
  publisher_progress progress_of(const identity& publisher) const;

  // --- from the network ---

  /// Takes a parcel that the dissemination protocol received. The protocol forwards it if the result is `fresh`.
  payload_verdict offer(const identity& from, const shared_bytes& parcel, time_ms now, multicast_effects& out);

  /// Handles a body from another node's causal_multicast. Errors: those of decode_multicast_control;
  /// `permission_denied` (not a member). Requests that exceed a peer's credit are dropped and counted.
  expected<unit> receive(const identity& from, byte_view body, time_ms now, multicast_effects& out);

  void tick(time_ms now, multicast_effects& out);
  std::optional<time_ms> next_timer() const;

  /// The latest delivered events that are still stored, oldest first, at most `count`.
  std::vector<multicast_deliver> history(std::size_t count) const;
  std::vector<multicast_deliver>
  stored_events(std::size_t count = SIZE_MAX) const; ///< all of them, with the join events

  /// How much memory the stored events take, roughly.
  std::size_t stored_bytes() const noexcept;

  /// Drops the oldest stored events until `stored_bytes` is at most `bytes_max`. With `spares_own`, it stops at an
  /// event that was published here, unless the log or another node is known to have it.
  void shorten_store(std::size_t bytes_max, bool spares_own);

  bool joined() const noexcept;
  multicast_stats stats() const;

  class impl; ///< in internal/causal_state.hpp

private:
  std::unique_ptr<impl> impl_;
};

} // namespace hanse
