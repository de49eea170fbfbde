// The subscribers of a topic at one node. Each reads at its own pace, from the node's log as far as that reaches,
// and otherwise from other logs. So old and new events come by the same way.
#pragma once

#include "hanse/domains/history/internal/log_fetch.hpp"

#include <deque>

namespace hanse::internal {

struct log_batch {
  std::optional<topic_cursor> start = {}; ///< the position before the entries, unless the subscriber has named it
  std::vector<entry_ptr> entries = {};    ///< may begin with events that the reader has had
};

/// Not thread-safe. Errors are those of the disk.
class log_readers {
public:
  explicit log_readers(log_context& context) : context_(context) {}

  /// Sets the log to read. It must outlive its use.
  void use(topic_log& log) noexcept { log_ = &log; }

  /// The log has asked those that can be reached.
  void set_current();
  bool is_current() const noexcept { return is_current_; }

  void open(std::uint64_t token, topic_cursor from, replica_wait wait);

  /// Begins with the last `history` events before `began_ms`.
  expected<unit> open(std::uint64_t token, std::uint32_t history, time_ms began_ms, replica_wait wait, time_ms now);
  void close(std::uint64_t token);
  std::vector<std::uint64_t> tokens() const;
  bool contains(std::uint64_t token) const { return readers_.contains(token); }

  /// Whether a subscriber has a position, and so needs the events after it.
  bool has_positions() const;

  /// Returns at least one entry if there is one, and more up to `bytes_max`. Otherwise, `wakes` follows.
  expected<log_batch> read(std::uint64_t token, std::size_t bytes_max, time_ms now);

  /// Returns where a subscription begins, if this log can tell.
  expected<std::optional<topic_cursor>> start_of(std::uint64_t history, time_ms at_ms) const;

  /// The log has become a replica's, so it is about to copy old events.
  void begin_copying() noexcept { caught_up_ms_ = UINT64_MAX; }
  void note_caught_up(time_ms now);

  void stored(const std::vector<topic_log::appended>& entries);
  void take(const identity& from, log_answer answer, time_ms now);
  void take(const identity& from, log_start_answer answer, time_ms now);

  /// Lets the readers that wait for others look again, and ask these nodes, which have become reachable.
  void wake(const std::vector<identity>& nodes, time_ms now);

  /// Returns the nodes that have shown a reader events which the log lacks.
  std::set<identity> take_leaders() { return std::exchange(leaders_, {}); }

  expected<unit> ask(time_ms now);
  time_ms next_timer() const;
  void add_silent_replicas(std::set<identity>& replicas) const;

private:
  /// A subscription whose start is not known yet.
  struct search {
    log_request_tag ticket;
    std::uint32_t history = 0;
    time_ms began_ms = 0;
    std::optional<topic_cursor> start = {}; ///< by the answers so far
    std::set<identity> answered = {};
    bool has_replica_answered = false;
    time_ms progress_ms = 0;            ///< when it has begun, or has last got an answer
    time_ms round_ms = 0, pause_ms = 0; ///< when the silent nodes are asked again
    time_ms due_ms = 0;
  };

  struct reader {
    log_fetch fetch;
    topic_cursor at = {}; ///< after `ready`
    std::optional<search> searches = {};
    std::optional<topic_cursor> untold_start = {};
    std::deque<entry_ptr> ready = {};
    std::optional<std::uint64_t> recent = {}; ///< it has all entries before this one of `recent_`
    bool has_changed = false;
    time_ms rests_until = 0; ///< it is ahead of the log
  };

  void begin(std::uint64_t token, reader& r, topic_cursor start);
  expected<unit> search_start(std::uint64_t token, reader& r, time_ms now);
  bool has_asked_enough(search& s, time_ms now);
  bool unfold(reader& r);
  void replace_date(reader& r) const;
  bool add(reader& r, const entry_ptr& entry);
  bool fill_from_memory(reader& r, std::size_t bytes_max);
  expected<unit> fill(std::uint64_t token, reader& r, std::size_t bytes_max, time_ms now);
  time_ms next_timer(const reader& r) const;

  log_context& context_;
  topic_log* log_ = nullptr;
  bool is_current_ = false;
  time_ms caught_up_ms_ = UINT64_MAX; ///< when it has first had all that it could get, in this run and role
  std::map<std::uint64_t, reader> readers_;
  std::set<std::uint64_t> asking_;
  std::set<identity> leaders_;
  std::deque<entry_ptr> recent_; ///< the latest entries, so that readers at the end need no disk
  std::uint64_t first_recent_ = 0;
  std::size_t recent_bytes_ = 0;
};

} // namespace hanse::internal
