// Tracks the messages of this node whose senders wait for an answer, a fault or an acknowledgement. Part of router.hpp.
//
// When a request fails, its sender must learn whether it is safe to ask again. The outcome `unhandled` promises that no
// engine has got the request, and that none will. If that is not certain, the outcome is `in_doubt`. The router
// reports here what happens to each copy of a request, and the table derives the outcome from that record.
//
// A request is in one of three states, from `add` until `settle` or `take` removes it:
//
//   state     copies  may_be_handled  meaning                                                     a failure is
//   unsent    0       false           it waits for a route or its stream, or all copies are back  unhandled
//   queued    > 0     false           the pool holds its copies while their node is dialled       in_doubt
//   sent      any     true            a link, a carrier or an engine of this node has got a copy  in_doubt
//
//   unsent           -> queued   copy_queued
//   unsent, queued   -> sent     copy_sent, delivered_locally
//   queued           -> sent     link_up
//   queued           -> unsent   copies_withdrawn
//   queued, sent     -> unsent   copy_returned, if that was the last copy
//
// A queued request is in doubt because its copy may stay in the pool after the failure, and leave with the next link.
// The table counts copies because a stream retransmits: one copy that comes back says nothing about the others.
//
// The last column has two exceptions. An error from the destination or from a stream keeps its own outcome, because
// they know more than the table. An unreliable request that times out is in doubt in every state.
//
// Invariants: only the table changes a request. A request that is queued or sent names the node that it went to. The
// table retries only what no stream or group repeats. Each request is counted once against the quota of `charged`, and
// once as awaited from `answered_by`, if it names them.
#pragma once

#include "hanse/protocols/routing/local_messages.hpp"

#include <deque>
#include <unordered_map>

namespace hanse {

inline constexpr std::uint32_t resolve_again_ms = 100; ///< wait before a request follows an engine that moves
inline constexpr std::uint32_t late_answer_ms = 1000;  ///< how long after a request expired its answer may come

/// The fields that are marked as state change with the transitions of request_table. The others are fixed by `add`.
struct pending_request {
  std::uint64_t token = 0;
  receiver reply_to;
  identity source, destination;
  time_ms expires_ms = 0;        ///< state: grows while a patient request makes progress
  bool acknowledgement = false;  ///< done when it is acknowledged; there is no reply
  bool is_patient = false;       ///< see post
  bool delays_stop = false;      ///< see post
  bool ends_with_link = false;   ///< see post
  bool reliable = false;         ///< its stream repeats it until its outcome is known
  bool may_be_handled = false;   ///< state: a copy has gone to a link, a carrier or an engine here
  bool is_confirmed = false;     ///< state: its stream has ended it, so the engine has begun it
  std::uint32_t copies = 0;      ///< state: copies that were queued or sent, and did not come back as unsent
  std::optional<envelope> retry; ///< sent again if the engine has moved meanwhile
  identity handed_to;            ///< state: the node it went to last; no other node may answer for the engine
  bool any_at_node = false;      ///< state: the destination is no engine, so any engine at that node may answer
  message_id group = 0;          ///< the message to several receivers of which this is a copy
  std::size_t member = 0;
  identity answered_by = {};     ///< set if `source` has rules: the engine or node that may send it a large answer
  std::uint32_t patience_ms = 0; ///< state: a patient ask waits this long after the last progress of its link
  identity charged = {};         ///< of a reliable message: the node of its destination
  std::optional<std::uint64_t> incarnation = {}; ///< state: of the node that got the last copy over a link
  bool hedged = false;                           ///< see post
  bool is_plain_call = false;                    ///< an unreliable ask of a program, which lost_calls.cpp looks after
  transport_preferences transport = {};          ///< the ways by which its answer may come
  trace_id trace = {};
  std::uint64_t parent_span = 0; ///< see post
  time_ms link_lost_ms = 0;      ///< state: when the link broke on which a plain call had left; 0: its node has a link

  /// Whether no copy has reached an engine or is on its way to one.
  bool is_unsent() const noexcept { return copies == 0 && !may_be_handled; }
};

class request_table {
public:
  explicit request_table(const internal::limit& most = pending_requests_max) : requests_max_(most), shares_(most) {}

  bool is_full() const { return requests_max_.is_reached_by(requests_.size()); }
  bool has_share(const account& charged) const { return shares_.has_room(charged.node, 1, charged.established); }
  std::size_t size() const noexcept { return requests_.size(); }
  void add(message_id id, pending_request&& r);

  /// Returns null if the request has ended. The pointer is valid until the request ends or is renumbered.
  const pending_request* get(message_id id) const;

  // --- transitions ---
  // Each does nothing if there is no such request, because most messages have none and a request may end at any time.
  // Those that return a pointer return what `get` would.

  /// A copy waits in the pool until there is a link to `node`.
  const pending_request* copy_queued(message_id id, const identity& node);

  /// A link or a carrier has taken a copy for `node`. `incarnation` is that of the node, if it has a link.
  const pending_request* copy_sent(message_id id, const identity& node, std::optional<std::uint64_t> incarnation);

  /// The request goes to a receiver on this node, `self`. With `any_at_node`, any engine here may answer it.
  const pending_request* delivered_locally(message_id id, const identity& self, bool any_at_node);

  /// The pool, a link or a carrier has given a copy back without sending it.
  const pending_request* copy_returned(message_id id);

  /// A retransmission was dropped before it left, because a later copy leaves with the same batch.
  void duplicate_dropped(message_id id);

  /// All copies were taken back from the pool. Precondition: the request is not sent.
  void copies_withdrawn(message_id id);

  /// The receiver has acknowledged a reliable message through its stream.
  const pending_request* confirmed(message_id id);

  /// The engine has reported that it still works on the request. A patient request then waits until `until_ms`.
  void engine_progressed(message_id id, time_ms until_ms);

  /// The link of an overdue request last made progress at `progress_ms`. Returns whether the request waits on.
  bool link_progressed(message_id id, time_ms progress_ms, time_ms now);

  /// The message has got a new id before it left.
  const pending_request* renumbered(message_id id, message_id new_id);

  /// Notes that the requests for `node` now leave over its link. Returns the reliable requests that were sent to
  /// another incarnation of that node before.
  std::vector<message_id> link_up(const identity& node, std::uint64_t incarnation = 0);
  void link_down(const identity& node); ///< the progress of a later link says nothing about the requests so far

  /// The link to `node` has broken. Returns whether plain calls have left on it, or on an earlier one.
  bool mark_link_lost(const identity& node, time_ms now);

  /// `node` has a link again. Returns the calls that were marked, and clears their marks.
  std::vector<message_id> take_link_lost(const identity& node);

  /// The engine was not at the expected node. It may be moving, so the request is sent again later.
  void retry_later(message_id id, time_ms now) { retries_.emplace_back(now + resolve_again_ms, id); }

  // --- the outcome ---

  /// Removes a request, and makes `a` the answer for its sender. A fault of this node gets its outcome here.
  std::optional<pending_request> settle(message_id id, answer& a);

  /// Returns the fault for a request that this node stops waiting for, because of `why`.
  fault_body fault_without_answer(message_id id, error why) const;

  /// The destination's node has refused a copy of a reliable request. Returns the error with which the request ends, or
  /// nothing if its stream must find out.
  static std::optional<error> error_after_refusal(const pending_request& request, const fault_body& refusal);

  /// Removes a request without an outcome, because it goes on in another form, or nobody waits for it any more.
  std::optional<pending_request> take(message_id id);
  std::vector<pending_request> take_retries(time_ms now);

  // --- queries ---

  /// Whether `source` has a request whose `answered_by` is `other`.
  bool awaits(const identity& source, const identity& other) const { return awaited_.contains({source, other}); }

  /// Returns asks that expired without an answer. Reliable messages are ended by their streams.
  std::vector<message_id> overdue(time_ms now) const;
  std::vector<message_id> ending_with_link(const identity& node) const;
  std::vector<message_id> without_link_since(time_ms latest_ms) const;
  time_ms awaited_until(const identity& node) const; ///< when the last ask that `node` may answer expires; 0: none
  std::vector<message_id> all() const;
  std::size_t count_delaying_stop() const;
  std::optional<time_ms> next_retry() const;

  void audit() const; ///< see crypto/internal/assertions.hpp

private:
  pending_request* entry(message_id id);

  internal::limit requests_max_;
  quota<> shares_; ///< by the node that is charged
  std::unordered_map<message_id, pending_request> requests_;
  std::deque<std::pair<time_ms, message_id>> retries_;           ///< in order of time
  std::map<std::pair<identity, identity>, std::size_t> awaited_; ///< counts requests by `source` and `answered_by`
};

} // namespace hanse
