// The logs of all topics of a node. It decides which logs exist, which of them are open, how large they may be, and
// which topics the node keeps. It connects each log (kept_topic.hpp) with the topics' machine. Sans-IO.
//
// A log is open while its topic has a user here. Afterwards it opens when a member asks it, and to drop old events.
#pragma once

#include "hanse/domains/history/internal/automatic_replicas.hpp"
#include "hanse/domains/history/internal/kept_topic.hpp"
#include "hanse/domains/history/internal/log_budget.hpp"

namespace hanse::internal {

inline constexpr subscriber_token topic_log_token = 1; ///< by which a replica takes part in its topic

/// What a log has done since the node's start.
struct log_counts {
  std::uint64_t published = 0, stored = 0, fetched = 0;
  std::uint64_t forced_drops = 0; ///< see topic_log::take_forced_drops
};

/// Not thread-safe. Call `flush` after a burst of inputs while `has_work`, and when `next_timer` is due. Any function
/// that is not const may leave something for `take_effects`.
class node_logs {
public:
  explicit node_logs(logs_host host);
  node_logs(const node_logs&) = delete;
  node_logs& operator=(const node_logs&) = delete;

  /// Reads which logs the disk has. Errors: those of the disk.
  expected<unit> restore(time_ms now);
  void restore_request(const identity& topic, const topic_retention& retention) { requests_[topic] = retention; }

  // --- keeping ---

  /// Begins, changes or ends this node's keeping. Without a retention, an earlier one stays. Only `force` lets the
  /// last replica end, because its log then drops its old events.
  expected<unit> keep(const identity& topic, bool wanted, std::optional<topic_retention> retention, bool force,
                      time_ms now);

  /// Records that this replica reads sync files, so that the replicas that it has no link with may stay absent for
  /// good.
  void note_sync_file(const identity& topic, time_ms now);

  automatic_replicas& automatic() noexcept { return automatic_; }

  /// Whether this node is a replica of the topic, or will be one when it is in the topic's domain.
  bool is_replica(const identity& topic) const;

  // --- logs ---

  /// Lets the next `flush` look whether a topic needs a log, and who reads it.
  void review_later(const identity& topic) { context_.unreviewed.insert(topic); }
  void review_domain_later(const identity& domain);

  /// Erases the log of a topic that this node has forgotten.
  void erase_later(const identity& topic);

  /// Returns the open log of a topic, or null.
  const kept_topic* find(const identity& topic) const;

  /// The same, for an input. `flush` takes its effects.
  kept_topic* touch(const identity& topic);

  /// The same, but first opens the log if that is due.
  expected<kept_topic*> touch_reviewed(const identity& topic, time_ms now);

  /// The same, but it also opens a log that has no user here, or a new one.
  expected<kept_topic*> touch_opened(const identity& topic, time_ms now);

  void receive(topic_log_body body, time_ms now);

  /// Calls `then` when all that an open log has now is on the disk.
  void after_commit(const identity& topic, std::function<void()> then) {
    open_.at(topic).after_next_commit.push_back(std::move(then));
  }

  void committed(const log_commit& commit, time_ms now);

  bool has_work() const noexcept { return !context_.unreviewed.empty() || !touched_.empty() || !for_closed_.empty(); }
  void flush(time_ms now);
  logs_effects take_effects() { return std::exchange(context_.out, {}); }
  time_ms next_timer() const;

  /// For a node that stops. Returns the number of own events that another node may still confirm.
  std::uint64_t hand_over(time_ms now);

  /// Calls kept_topic::transfer_custody for each log of the domain that has events, also a closed one, and returns the
  /// sum.
  std::uint64_t transfer_custody(const identity& domain, const std::vector<identity>& custodians, time_ms now);
  bool are_committed() const;
  std::uint64_t events_only_in_memory() const; ///< that were published here, and that no replica has

  log_counts counts_of(const identity& topic) const {
    return counts_.contains(topic) ? counts_.at(topic) : log_counts{};
  }

private:
  struct open_log {
    std::unique_ptr<kept_topic> machine;
    std::vector<std::function<void()>> after_next_commit = {};
    std::optional<std::pair<bool, std::vector<chain_range>>> recorded = {}; ///< `is_repairing`, and its holes
    time_ms due_ms = UINT64_MAX, serves_until_ms = 0;
    bool may_stay = true, is_used = false; ///< otherwise it closes when it is idle
  };

  topics& machine() const noexcept { return context_.host.machine; }
  identity self() const { return context_.host.key.identity(); }
  bool is_in_domain_of(const identity& topic) const;

  // node_keeping.cpp
  bool has_whole_log(const identity& topic) const;
  bool has_last_copy(const identity& topic) const;
  void follow_request(const identity& topic, time_ms now);
  expected<unit> take_part(const identity& topic, bool is_replica, time_ms now);
  void update_record(const identity& topic, const std::function<void(replica_record&)>& change, time_ms now);
  void record_links(const identity& topic, time_ms now);
  void record_holes(const identity& topic, open_log& log, time_ms now);
  log_peers peers_of(const identity& topic) const;

  // node_logs.cpp
  expected<unit> review(const identity& topic, time_ms now);
  void open(const identity& topic, const identity& domain, time_ms now);
  void seat_readers(const identity& topic, kept_topic& log, const std::vector<subscriber_token>& tokens, time_ms now);
  void close(const identity& topic, time_ms now);
  void erase_if_ended(const identity& topic, time_ms now);
  void erase_closed(const identity& topic, time_ms now);
  void sweep(std::uint64_t number);
  void note_size(const identity& topic, std::uint64_t size_bytes);
  void collect_effects(const identity& topic, open_log& log, time_ms now);
  static bool is_settled(const open_log& log, time_ms now);

  logs_context context_;
  automatic_replicas automatic_{context_};
  log_budget budget_;
  std::map<identity, open_log> open_;
  std::map<identity, std::vector<log_label>> closed_;
  std::map<identity, topic_retention> requests_; ///< see logs_effects; a retention of 0 asks to end the keeping
  std::set<identity> touched_;
  std::set<identity> wanted_, forgotten_; ///< their next review opens these logs, or erases them
  std::set<identity> replicas_;           ///< the topics in which topic_log_token subscribes
  std::vector<topic_log_body> for_closed_;
  /// The replicas to which each log was offered since the start, with the times of their statements.
  std::map<identity, std::map<identity, time_ms>> offered_to_;
  std::set<std::pair<time_ms, identity>> timers_;
  std::set<std::pair<time_ms, identity>> expiries_; ///< when closed logs have events to drop
  std::map<identity, log_counts> counts_;
};

} // namespace hanse::internal
