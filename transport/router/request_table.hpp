// Messages of this node whose senders wait for an answer, a fault or an acknowledgement. Part of router.hpp.
#pragma once

#include "hanse/protocols/routing/local_messages.hpp"

#include <deque>
#include <unordered_map>

namespace hanse {

inline constexpr std::uint32_t resolve_again_ms = 100; ///< wait before a request follows an engine that moves
inline constexpr std::uint32_t late_answer_ms = 1000;  ///< how long after a request expired its answer may come

struct pending_request {
  std::uint64_t token = 0;
  receiver reply_to;
  identity source, destination;
  time_ms expires_ms = 0;
  bool acknowledgement = false;  ///< done when it is acknowledged; there is no reply
  bool is_patient = false;       ///< see post
  bool delays_stop = false;      ///< see post
  bool ends_with_link = false;   ///< see post
  bool reliable = false;         ///< its stream repeats it until its outcome is known
  bool may_be_handled = false;   ///< reliable: a copy has gone to a link, a carrier or an engine here
  bool is_confirmed = false;     ///< reliable: its stream has ended it, so the engine has begun it
  std::uint32_t copies = 0;      ///< reliable: copies that were sent and did not come back as unsent
  std::optional<envelope> retry; ///< sent again if the engine has moved meanwhile
  identity handed_to;            ///< the node it went to last, which is the only one that may answer for the engine
  bool any_at_node = false;      ///< the destination is no engine: any engine there may answer
  message_id group = 0;          ///< the message to several receivers of which this is a copy
  std::size_t member = 0;
  identity answered_by = {};     ///< set if `source` has rules: the engine or node that may send it a large answer
  std::uint32_t patience_ms = 0; ///< a patient ask waits this long after the last progress of its link
  identity charged = {};         ///< of a reliable message: the node of its destination
  std::optional<std::uint64_t> incarnation = {}; ///< of the node that got the last copy over a link
};

class request_table {
public:
  explicit request_table(const internal::limit& most = pending_requests_max) : requests_max_(most), shares_(most) {}

  bool is_full() const { return requests_max_.is_reached_by(requests_.size()); }
  bool has_share(const account& charged) const { return shares_.has_room(charged.node, 1, charged.established); }
  std::size_t size() const noexcept { return requests_.size(); }
  void add(message_id id, pending_request&& r);
  pending_request* find(message_id id);
  std::optional<pending_request> take(message_id id);

  /// Whether `source` has a request whose `answered_by` is `other`.
  bool awaits(const identity& source, const identity& other) const { return awaited_.contains({source, other}); }

  /// Returns asks that expired without an answer. Reliable messages are ended by their streams.
  std::vector<message_id> overdue(time_ms now) const;
  /// Notes that the requests for `node` now leave over its link. Returns the reliable requests that were sent to
  /// another incarnation of that node before.
  std::vector<message_id> link_up(const identity& node, std::uint64_t incarnation = 0);
  void link_down(const identity& node); ///< the progress of a later link says nothing about the requests so far
  std::vector<message_id> ending_with_link(const identity& node) const;
  time_ms awaited_until(const identity& node) const; ///< when the last ask that `node` may answer expires; 0: none
  std::vector<message_id> all() const;
  std::size_t count_delaying_stop() const;

  /// The engine was not at the expected node. It may be moving, so the request is sent again later.
  void retry_later(message_id id, time_ms now) { retries_.emplace_back(now + resolve_again_ms, id); }
  std::vector<pending_request> take_retries(time_ms now);
  std::optional<time_ms> next_retry() const;

  void audit() const; ///< see crypto/internal/assertions.hpp

private:
  internal::limit requests_max_;
  quota<> shares_; ///< by the node that is charged
  std::unordered_map<message_id, pending_request> requests_;
  std::deque<std::pair<time_ms, message_id>> retries_;           ///< in order of time
  std::map<std::pair<identity, identity>, std::size_t> awaited_; ///< counts requests by `source` and `answered_by`
};

} // namespace hanse
