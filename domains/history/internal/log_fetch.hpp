// Gets what other logs have beyond a cursor, for a subscriber or for this node's log. It asks one node at a time, and
// checks the answers. It also decides when to go on without events. A log does so soon, because a replica fills its
// holes later. A subscriber's cursor never returns, so it needs each replica's answer, or facts that this replica has
// signed (absent_replicas.hpp).
#pragma once

#include "hanse/domains/history/internal/absent_replicas.hpp"

namespace hanse::internal {

/// Not thread-safe.
class log_fetch {
public:
  log_fetch(log_context& context, std::uint64_t reader, replica_wait wait = {})
      : context_(context), reader_(reader), timeout_ms_(wait.timeout_ms), insists_(wait.insists),
        is_durable_(wait.is_durable) {}

  time_ms timeout_ms() const noexcept { return timeout_ms_; }

  /// Plans a request to a node, unless one is under way.
  void add(const identity& node, time_ms at_ms);

  /// Like `add`, for a node that has just become reachable.
  void wake(const identity& node, time_ms now);
  void forget(const identity& node);
  void clear();

  /// Returns the node to ask now, if any, and the ticket for the request.
  std::optional<std::pair<identity, log_request_tag>> next(time_ms now);

  /// Returns the request for the entries after `from`.
  log_ask ask(const log_request_tag& ticket, const topic_cursor& from) const;

  /// See topic_log.hpp. A subscriber frees entries only while each replica holds back what another one lacks.
  time_ms free_until_ms() const noexcept { return reader_ == 0 ? any_date_ms : free_until_ms_; }

  bool expects(const identity& from, const log_request_tag& ticket) const;

  /// Takes an expected answer, and returns its verified entries that continue `at`. If they are not stored, one
  /// signature covers the earlier entries of its chain, because their hashes lead to it.
  std::vector<entry_ptr> take(const identity& from, log_answer answer, const topic_cursor& at, bool are_stored,
                              time_ms now);

  /// Returns what a node has said that it cannot hand over, if that was its last answer, and stops asking it.
  std::optional<std::vector<log_obstacle>> take_obstacles(const identity& node);

  /// Returns the gaps after `at` that nobody can fill. `here`: the obstacles of this node's log.
  std::vector<entry_ptr> gaps(const topic_cursor& at, const std::vector<log_obstacle>& here, time_ms now);

  /// Whether a node that may be there has not answered yet.
  bool is_busy(time_ms now) const;
  bool is_stuck() const noexcept { return stuck_ms_.has_value(); }
  std::vector<identity> silent_replicas() const; ///< that `gaps` waits for
  time_ms next_timer() const;

private:
  struct source {
    time_ms ask_ms = 0;
    std::uint64_t rank = 0;   ///< the lowest is asked first
    std::uint64_t number = 0; ///< of the request under way; 0: none
    std::uint32_t tries = 0;
    time_ms asked_ms = 0;
    std::optional<std::vector<log_obstacle>> obstacles = {}; ///< set if it has said that it has no more entries
    std::vector<chain_mark> receipts = {};                   ///< that came with the obstacles
    bool is_refused = false; ///< it has more, but we do not believe the next one, which is the only obstacle
  };

  bool is_awaited(const identity& node) const;
  void note_answer(const identity& from, time_ms now);
  void ask_the_blocked_again(time_ms now);
  bool complete_body(packed_entry& entry, const log_answer& answer);
  expected<unit> verify(const std::vector<entry_ptr>& entries, bool are_stored) const;
  time_ms wait_deadline(const topic_cursor& at, time_ms now);
  bool are_answers_complete(const topic_cursor& at, time_ms now);
  absent_replicas absentees(const std::vector<log_obstacle>& here, time_ms now) const;
  std::vector<entry_ptr> refusals(time_ms now);
  std::vector<entry_ptr> common_gaps(const std::vector<log_obstacle>& here, bool heeds_all) const;
  time_ms next_held_date(const std::vector<log_obstacle>& here) const;
  std::vector<entry_ptr> confirmed(const std::vector<entry_ptr>& gaps, const topic_cursor& at, time_ms now);

  log_context& context_;
  const std::uint64_t reader_;
  const time_ms timeout_ms_;
  const bool insists_, is_durable_;
  bool has_timed_out_ = false;
  std::map<identity, source> sources_;
  std::uint64_t last_rank_ = 0;
  std::optional<std::pair<identity, time_ms>> busy_; ///< no other node is asked until this one answers, or until then
  std::optional<time_ms> stuck_ms_;                  ///< since when an obstacle is known
  time_ms verdict_ms_ = UINT64_MAX;                  ///< when `gaps` may decide without a further answer
  std::map<chain_key, std::uint64_t> halted_at_;     ///< the watermarks at which a subscriber has last met an obstacle
  time_ms halted_ms_ = 0;                            ///< since when
  time_ms free_until_ms_ = no_date_ms;
  std::map<chain_key, chain_range> doubted_; ///< gaps that some replica has not named, and is asked about again
  time_ms doubted_ms_ = 0;                   ///< since when
  time_ms round_trip_ms_ = 0;
  std::size_t page_bytes_ = 4 * log_page_bytes_min;
  chain_mark body_of_; ///< the event whose large body is arriving
  bytes body_;
  std::map<identity, time_ms> strangers_; ///< since when a publisher without permission is in the way
};

} // namespace hanse::internal
