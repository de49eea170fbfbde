// Reliable causal unicast: every message is handled once, or its sender learns why not. The order is FIFO within a
// stream, and causal across engines. It uses unreliable, unordered envelopes. Sans-IO. Sources: retransmission RFC
// 6298, selective acks RFC 2018; per-message causal dependencies as in Lloyd et al., "Don't settle for eventual" (COPS,
// SOSP 2011); delivery marks before delivery as in broker channels and write-ahead logs.
//
// What an ack means: **an acknowledged message has been handled by the destination engine, and no message is delivered
// to an engine twice**, even if any node crashes. The receiver makes a mark durable before it delivers a message. A
// message that was marked but not durably handled when a node crashed is `in_doubt`: its sender is told so, and it is
// never delivered again. Only an answer may be delivered before its mark is durable: a crash ends its request, so
// nobody takes a second copy.
//
// A stream is (source engine, destination engine) with an *epoch*, which is newer after each restart of the sender: the
// message id of its first message. Messages are numbered 1, 2, … in the order of `send`.
//
// Causality: a message carries *deps*. These are the messages in the causal past of its source that are addressed to
// others and not known to be delivered: the source's own unacknowledged messages, and the deps of messages delivered to
// it. The receiver holds a message until the deps addressed to the *same* destination are delivered there, or have
// expired. Deps are captured at `send`, because later ones could form a cycle. They are pruned by acks, by expiry, and
// by asking their destinations (probes) when there are many. A message with more than causal_deps_max deps waits; the
// list is never shortened. So an engine with more than 32 streams that await acks sends only as fast as acks arrive. If
// that many destinations are dead, it sends nothing until those messages have expired (and clock_skew_max_ms more, if
// they were transmitted). After a crash, a node's engines begin a new causal history. A receiver that has waited for a
// dep for two seconds asks its source, which lets it go on if that message was lost in a crash.
//
// Time: a message is never delivered after its expires_ms by the clock of the *receiver*, and deps are awaited until
// then by the same clock. So clock skew shortens or lengthens the life of messages, but does not break the order. Where
// clocks differ by clock_difference_min_ms or more, links correct these times so that the order holds (`adjust_times`).
// Only before a new link has measured the clocks, a message can be released shortly before an expiring one that it
// depends on.
//
// Slow and long paths: a message is not repeated while its link still carries it. A patient message (see
// transport_preferences) gets a ttl that covers the backlog before it, but its sender gives it up after the original
// ttl if the destination is silent for so long. The window follows the path. A destination releases at most
// stream_window_max messages beyond the first one whose outcome the sender may not know, and holds the rest.
//
// If a destination engine moves to another node (`destination_moved`), the new node has no marks. Messages that were
// transmitted but not acknowledged become `in_doubt`. Those that were never transmitted go to the new node in the same
// stream.
//
// A *durable* engine (`host_durable`) commits the marks of its messages itself, together with their effects, and takes
// them along when it moves. So its messages are delivered without a commit, are delivered again unless they were
// handled, and are never in doubt. It repeats its own messages for days, so its dead destinations must not hold up any
// engine. When a message has had too many deps for two seconds, its source *waives* those that name messages of durable
// engines, and a durable source waives all. After a durable engine has given up a message, it records no deps on that
// destination until the destination answers.
//
// Deps end with each try, so between durable engines the order rests on *lasting causes*, and the receiving engine
// refuses a message that lacks one. A refusal costs a round trip. After an outage, the backlogs of two senders may
// depend on each other in turns, and would then advance by one message for each round trip. So the receiving stream
// holds such a message until its cause has been released, and the engine gets both in the right order. The engine
// still decides: when a cause has made no progress for cause_hold_max_ms, the stream releases the message anyway.
#pragma once

#include "hanse/crypto/random.hpp"
#include "hanse/protocols/unicast/unicast_control.hpp"
#include "hanse/protocols/wire/durable.hpp"
#include "hanse/protocols/wire/path.hpp"
#include "hanse/protocols/wire/quota.hpp"

#include <functional>
#include <variant>

namespace hanse {

inline constexpr std::string_view unicast_table = "unicast"; ///< table for `unicast_persist`

namespace internal {

/// Why a node does not keep the causal order of a message.
enum class order_loss : std::uint8_t {
  stranger,     ///< the other node is not established
  crowd,        ///< the message has more causes than it can name
  by_operator,  ///< who has ended its wait
  plain_engine, ///< a plain engine cannot keep a cause beyond the cause's first try
};

/// How long a stream holds a message whose lasting cause makes no progress. It is the longest pause of an outbox, so
/// that a sender which can reach the receiver again comes in time. Longer: a cause that its sender has given up delays
/// the messages behind it by that much.
inline constexpr time_ms cause_hold_max_ms = 5000;

/// A message for `engine` from `waiter` has waited since then for an earlier one from `cause_from`.
struct missing_cause {
  identity engine, waiter, cause_from;
  time_ms since_ms = 0;
  bool is_seen_by_waiter = false; ///< who knows only that nobody has confirmed the cause
};

/// A message in the outbox of a durable engine, by its number; see protocols/turn/internal/turn_causes.hpp. It travels
/// as a dep that has expired, so streams do not wait for it.
struct lasting_cause {
  identity source, destination;
  std::uint64_t number = 0;

  causal_dep as_dep(time_ms now) const {
    return {source, destination, number, wire_number_max, now - std::min<time_ms>(now, ttl_max_ms)};
  }
  static std::optional<lasting_cause> in(const causal_dep& dep) {
    if (dep.seq != wire_number_max) return std::nullopt;
    return lasting_cause{dep.source, dep.destination, dep.epoch};
  }
};

} // namespace internal

/// Limits and timers. Keep the defaults; tests and the simulator use smaller ones. `stream_window_max` (256 messages)
/// is part of the protocol.
struct reliable_config {
  std::size_t streams_max = 16'384;                 ///< in each direction
  std::size_t window_bytes_max = 4 * 1024 * 1024;   ///< bytes of bodies in flight per stream; more on a long path
  std::size_t queue_max = 1024;                     ///< messages per stream, including those in flight
  std::size_t queue_bytes_max = 8 * 1024 * 1024;    ///< bytes of their bodies and dependencies
  std::size_t node_bytes_max = 256 * 1024 * 1024;   ///< the same, over all streams
  std::size_t pending_max = 65'536;                 ///< received messages that wait, per node
  std::size_t pending_bytes_max = 64 * 1024 * 1024; ///< bytes of their bodies
  std::size_t open_max = 16'384;       ///< delivered messages that are not handled yet, per node, in units of 4 KiB
  std::size_t context_max = 1024;      ///< causal dependencies of one engine; above causal_deps_max
  std::size_t batch_max = 64;          ///< messages per commit
  std::uint32_t rto_initial_ms = 1000; ///< RFC 6298 section 2.1
  std::uint32_t rto_min_ms = 50;
  std::uint32_t rto_max_ms = 5000;
  std::uint32_t ack_delay_ms = 20;      ///< for acks that only say "held"; below rto_min_ms
  std::uint32_t ack_every = 16;         ///< an ack for this many messages is not delayed
  std::uint32_t handled_lazy_ms = 1000; ///< then handled marks are written, unless another commit took them along
  std::uint32_t idle_ms = 60'000;       ///< the sender closes a stream that had nothing under way for this long

  /// If set, engines take over only the dependencies of messages from this node, and not of all established ones.
  identity only_dependencies_from = {};

  std::function<bool(const identity&)> is_durable = {}; ///< whether an engine of another node is known to be durable

  /// Returns the path to the node of a destination. Empty: nothing is known about any path.
  std::function<internal::path_state(const identity&)> path_to = {};

  internal::capacity books = {}; ///< of the node; they note who holds the tables, whose sizes stand above

  bool orders_across_streams = true; ///< false: only the messages of durable engines have dependencies

  /// Any engine may send in the name of this node, so its messages follow those of all engines, and theirs follow its.
  identity node = {};
  std::function<void(internal::order_loss, const identity& other)> on_order_given_up = {};

  /// Whether a durable engine of this node has taken the cause, or waits for it no longer. Empty: streams hold no
  /// message for a lasting cause.
  std::function<bool(const internal::lasting_cause&)> has_come = {};

  std::function<bool(const identity&)> is_deleted = {}; ///< whether an engine is known to be gone with all its messages
};

/// Identifies a message at its receiver.
struct stream_ref {
  identity source;
  identity destination;
  std::uint64_t epoch = 0;
  std::uint64_t seq = 0;
  friend auto operator<=>(const stream_ref&, const stream_ref&) = default;
};

/// Sign and send this message, unreliably. `message->stream` is set. A retransmission has the same object.
struct unicast_transmit {
  std::shared_ptr<const envelope> message;
  bool again = false; ///< a retransmission
};

/// Sign and send a tell of protocol `unicast_protocol()` from `source` (an engine here) to `destination`.
struct unicast_transmit_control {
  identity source;
  identity destination;
  bytes body;
};

/// Commit these writes to table `unicast_table` atomically and in the order of tokens, then call `persisted(token)`.
struct unicast_persist {
  std::uint64_t token = 0; ///< 1, 2, 3, …
  std::vector<key_value_write> writes;
};

/// Deliver this to the engine `message.destination` on this node, in the order of these effects. Then call `handled`
/// once.
struct unicast_deliver {
  envelope message;
  identity node = {}; ///< that sent the latest message of its stream
};

/// The message `id` of `source` has been handled by `destination`.
struct unicast_confirmed {
  identity source;
  identity destination;
  message_id id = 0;
};

/// The message `id` of `source` has failed. Codes: `timed_out` (expired without an ack; it may still have been
/// handled), `in_doubt`, `expired` (on arrival, so it was not handled), `engine_down`, or the error that the receiver
/// passed to `handled`.
struct unicast_failed {
  identity source;
  identity destination;
  message_id id = 0;
  error why;
  bool is_early = false; ///< it has not expired, so a copy that still waits on this node must be withdrawn
};

/// A received message was dropped after it had been held.
struct unicast_dropped {
  stream_ref message;
  error why;
};

using unicast_effect = std::variant<unicast_transmit, unicast_transmit_control, unicast_persist, unicast_deliver,
                                    unicast_confirmed, unicast_failed, unicast_dropped>;
using unicast_effects = std::vector<unicast_effect>;

/// Counters since the start, and sizes now.
struct reliable_stats {
  std::uint64_t sent = 0, transmitted = 0, retransmitted = 0, confirmed = 0, failed = 0; // as sender
  std::uint64_t received = 0, duplicates = 0, refused = 0, delivered = 0, dropped = 0;   // as receiver
  std::uint64_t acks_sent = 0, acks_received = 0, probes_sent = 0;
  std::size_t streams_out = 0, queued = 0, queued_bytes = 0;
  std::size_t streams_in = 0, pending = 0, pending_bytes = 0, open = 0;
};

/// Handles all streams from and to the engines of a node. Not thread-safe. Effects are appended to `out` and must be
/// performed in order. `now` must not go backwards, except over a restart (use the wall clock at the start plus a
/// steady clock). Errors of peers are returned or counted, never thrown.
///
/// Use: call `restore` for all pairs of the table, then pass in inputs. Call `flush` at the end of each burst of
/// inputs: it sends acks and closes the commit. Call `tick` when `next_timer` is due. Check the signature and
/// check_time before you pass in a message. Reliable messages do not use replay_window.
class reliable_unicast {
public:
  /// `random` (for jitter) must outlive the machine.
  explicit reliable_unicast(random_source& random, const reliable_config& config = {});
  ~reliable_unicast();
  reliable_unicast(reliable_unicast&&) noexcept;
  reliable_unicast& operator=(reliable_unicast&&) noexcept;

  /// Restores one pair of table `unicast_table`, before all other calls. Errors: those of msgpack_reader, `bad_value`,
  /// `table_full`.
  expected<unit> restore(byte_view key, byte_view value);

  // --- as sender ---

  /// Accepts a message of an engine on this node, and fills in its `stream`. It ends in one `unicast_confirmed` or
  /// `unicast_failed`. Preconditions: the id is from message_clock, and body and ttl are within their limits.
  /// Errors, with nothing accepted: `queue_full` (of the stream, the node, or the engine's context), `table_full`
  /// (streams_max), `expired`. An answer takes the shares of `asker`, the node that has asked for it. Other messages
  /// take the share of `host`, the node of their destination. Deps that the message brings stay as far as they fit.
  expected<unit> send(envelope message, time_ms now, unicast_effects& out, const account& asker = {},
                      const account& host = {});

  /// Returns the ttl that `send` would give this message now. It differs from its own only if it is patient.
  std::uint32_t ttl_for(const envelope& message, time_ms now);

  /// There is a new link to the node of `destination`. Messages that have not arrived are sent again at once. Without
  /// `repeats_all`, a stream waits for its timer if that has not found anything missing yet.
  void destination_reachable(const identity& destination, time_ms now, unicast_effects& out, bool repeats_all = false);

  /// The engine `destination` has moved to another node. The top of this file says what becomes of its messages.
  void destination_moved(const identity& destination, time_ms now, unicast_effects& out);

  /// The same for a durable engine: all messages without an outcome go to its new node.
  void durable_destination_moved(const identity& destination, time_ms now, unicast_effects& out);

  /// Whether a message that was sent has no outcome yet. If it has one, a copy need not be sent any more.
  bool is_under_way(const envelope& message) const;

  /// Returns all messages without an outcome, in no order.
  std::vector<std::shared_ptr<const envelope>> under_way() const;

  /// Returns the last message without an outcome of each stream whose source and destination are meant.
  using stream_filter = std::function<bool(const identity& source, const identity& destination)>;
  std::vector<std::shared_ptr<const envelope>> last_under_way(const stream_filter& is_meant) const;

  /// Fails the message `id` with `why`, and does not send it again. Only for messages that were certainly not handled:
  /// they never left this node, or the destination's node refused the only copy.
  void give_up(const identity& source, const identity& destination, message_id id, const error& why, time_ms now,
               unicast_effects& out);

  // --- as receiver ---

  /// A durable engine runs here from now on. `streams` are its marks, in the form of table `unicast_table`. Call
  /// `handled` for its messages only when their marks are durable.
  void host_durable(const identity& engine, const std::vector<key_value_write>& streams, time_ms now,
                    unicast_effects& out);

  /// A durable engine moves away. Its streams are forgotten, so that their senders repeat what has no outcome. Call
  /// `engine_removed` next.
  void release_durable(const identity& engine, time_ms now, unicast_effects& out);

  /// Accepts a message for an engine on this node. A duplicate is a success. Errors, with nothing held, and no ack due
  /// unless stated: `bad_value` (no stream position, seq 0, or a dep on its own stream), `replayed` (an older epoch;
  /// an ack names the current one), `clock_skew` (an epoch from the future), `expired` (an ack says so), `table_full`
  /// (streams_max), `queue_full` (beyond the window, or too many messages wait: the sender will retry).
  ///
  /// `from` is the node that sent it, whose share bounds what is kept for its streams. The engine takes over the
  /// message's dependencies only if `from` is established. Otherwise a stranger could name messages that never come,
  /// and later messages of the engine would wait for them. The message itself waits for its dependencies in any case.
  expected<unit> receive(envelope message, time_ms now, unicast_effects& out, const account& from = {});

  /// As `receive`, for a message that this node will not deliver, e.g. because its sender may not reach the engine.
  /// When it is next in the stream, it is settled with `why`, and the stream goes on. Before that, nothing is held.
  /// `why` must not be errc::none. Errors: those of `receive`.
  expected<unit> refuse(const envelope& message, errc why, time_ms now, unicast_effects& out, const account& from = {});

  /// The commit of `unicast_persist` with this token, and all earlier ones, are durable. Unknown tokens are ignored.
  void persisted(std::uint64_t token, time_ms now, unicast_effects& out);

  /// The engine has finished a delivered message, with errc::none or with an error for its sender. Unknown references
  /// (an older epoch, a second call) are ignored.
  void handled(const stream_ref& message, errc result, time_ms now, unicast_effects& out);

  // --- both ---

  /// Handles the body of a control message from `source` to the engine `destination` on this node.
  /// Errors: those of decode_unicast_control; bodies that fit no stream are ignored.
  expected<unit> receive_control(const identity& source, const identity& destination, byte_view body, time_ms now,
                                 unicast_effects& out, const account& from = {});

  /// The engine does not run here any more. What it was sending fails, with `in_doubt` if it was transmitted and else
  /// with `engine_down`. What was held for it is dropped, and what it was handling is `in_doubt`. Its marks stay until
  /// they expire, in case it comes back.
  void engine_removed(const identity& engine, time_ms now, unicast_effects& out);

  /// The node is about to stop. From now on, only answers are released, and results are written at once. The senders of
  /// other messages repeat them when the node is back.
  void wind_down();

  /// Ends a burst: sends the acks that are due, and closes the open commit.
  void flush(time_ms now, unicast_effects& out);

  /// Does what is due at `now`: retransmissions, expiries, delayed acks and probes. Then does the same as `flush`.
  void tick(time_ms now, unicast_effects& out);

  /// When `tick` is due next; empty: only after another input. May be too early, never too late.
  std::optional<time_ms> next_timer() const;

  /// For a message between two engines on this node that is delivered directly, without this machine: adds the causal
  /// past of `from` to that of `to`. Returns false, with nothing done, if something in that past is still on its way to
  /// `to`. The message then has to go through a stream.
  bool pass_context(const identity& from, const identity& to, time_ms now);

  /// The same for a message that is delivered in any case.
  void note_hop(const identity& from, const identity& to, time_ms now);

  /// Any engine here may send in the name of this one, as in that of `reliable_config::node`. It holds until
  /// `engine_removed`.
  void add_mouthpiece(const identity& engine);

  /// Engines here may talk without this machine from now on. So the messages of each follow those of all others.
  void share_pasts();

  /// Returns the oldest few waits of messages to this node, and those of messages from this node.
  std::vector<internal::missing_cause> missing_causes() const;

  void end_waiting(const identity& engine, time_ms now, unicast_effects& out); ///< of what is held for it now

  reliable_stats stats() const;

private:
  class impl;
  std::unique_ptr<impl> impl_;
};

} // namespace hanse
