// Fills the holes of a replica's log. It searches each other log once, and again when that log has new events or
// returns.
#pragma once

#include "hanse/domains/history/internal/log_fetch.hpp"

namespace hanse::internal {

/// Not thread-safe.
class log_repair {
public:
  /// The reader in its requests. Subscribers have higher tokens.
  static constexpr std::uint64_t reader = 1;

  explicit log_repair(log_context& context) : context_(context) {}

  /// Takes the holes that the log has now. A new one begins the search again.
  void review(std::vector<log_obstacle> holes, time_ms now);
  const std::vector<log_obstacle>& holes() const noexcept { return holes_; }

  /// Searches the log of a node that has just become reachable.
  void search_again(const identity& node, time_ms now);

  /// Searches a log that has got events, after the search of it that may be under way.
  void note_new_events(const identity& node, time_ms now);

  /// Returns how far this log may confirm a chain to a node. That node would drop events that it alone has, so a hole
  /// counts as stored only after the node was searched for it.
  std::uint64_t receipt(const identity& node, const chain_mark& top, time_ms now);

  void ask(const topic_log& log, time_ms now);

  /// Returns the verified entries of an answer that belong into a hole.
  std::vector<entry_ptr> take(const identity& from, log_answer answer, const topic_log& log, time_ms now);

  /// Whether a log that can be reached may fill a hole soon.
  bool is_busy() const noexcept { return is_busy_; }
  time_ms next_timer() const { return fetch_.next_timer(); }

private:
  /// Returns the last event before the next hole of a chain that the node has not been asked for, if there is one.
  std::optional<std::uint64_t> watermark_for(const identity& node, const chain_key& chain) const;
  topic_cursor cursor_for(const identity& node, const topic_log& log) const;
  void search(const identity& node, time_ms now);
  void search_all(time_ms now);

  log_context& context_;
  log_fetch fetch_{context_, reader};
  std::vector<log_obstacle> holes_;         ///< ascending
  std::map<identity, topic_cursor> passed_; ///< how far each log was read, until it is in `searched_`
  std::set<identity> searched_;
  std::set<identity> changed_; ///< logs that have got events while they were searched
  bool is_busy_ = false;
  time_ms retry_ms_ = 0;
};

} // namespace hanse::internal
