// The logs of this node's topics (domains/history/internal/kept_topic.hpp). It opens, closes
// and erases them, and connects them to the store, the dissemination and the subscribers.
//
// A log is open while its topic has a user here. Afterwards it opens when a member asks it, and to drop old events.
#pragma once

#include "hanse/actors/topics/topic_shell.hpp"
#include "hanse/domains/history/internal/kept_topic.hpp"
#include "hanse/domains/history/internal/log_budget.hpp"

namespace hanse {

class topic_shell::logs {
public:
  explicit logs(topic_shell& shell)
      : shell_(shell),
        budget_(internal::tail_bytes_max(shell.core_->services->capacity(), shell.memory_.outlives_node)) {}

  /// Reads which logs the disk has. `requests` are the records of topic_kept_table.
  void restore(const std::vector<record>& requests);

  /// Begins, changes or ends this node's keeping. Without a retention, an earlier one stays. Only `force` lets the
  /// last replica end, because its log then drops its old events.
  expected<unit> keep(const identity& topic, bool wanted, std::optional<topic_retention> retention, bool force = false);

  /// Erases the log of a topic that this node has forgotten.
  void erase_later(const identity& topic);

  /// Records that this replica reads sync files, so that the replicas that it has no link with may stay absent for
  /// good.
  void note_sync_file(const identity& topic);

  /// Lets the next `flush` look whether a topic needs a log, and who reads it.
  void review_later(const identity& topic);
  void review_domain_later(const identity& domain);

  /// Returns the open log of a topic, or null.
  const internal::kept_topic* find(const identity& topic) const;

  /// The same, for an input. `flush` performs its effects.
  internal::kept_topic* touch(const identity& topic);

  /// The same, but first opens the log if that is due.
  expected<internal::kept_topic*> touch_reviewed(const identity& topic);

  /// The same, but it also opens a log that has no user here, or a new one.
  expected<internal::kept_topic*> touch_opened(const identity& topic);

  bool keeps(const identity& topic) const; ///< whether this node has the open log of a replica

  void receive(topic_log_body body);

  /// Calls `then` when all that an open log has now is on the disk.
  void after_commit(const identity& topic, std::function<void()> then) {
    open_.at(topic).after_next_commit.push_back(std::move(then));
  }

  void flush();
  time_ms next_timer() const;

  /// For a node that stops. Returns whether it should wait for a replica.
  bool hand_over();
  bool are_committed() const;
  std::uint64_t events_only_in_memory() const; ///< that were published here, and that no replica has

  void describe(const identity& topic, topic_report& report) const;

private:
  struct open_log {
    std::unique_ptr<internal::kept_topic> machine;
    std::vector<std::function<void()>> after_next_commit = {};
    std::optional<std::pair<bool, std::vector<chain_range>>> recorded = {}; ///< `is_repairing`, and its holes
    time_ms due_ms = UINT64_MAX, serves_until_ms = 0;
    bool may_stay = true, is_used = false; ///< otherwise it closes when it is idle
  };

  internal::log_disk disk() const;
  void write(internal::log_writes writes, std::function<void()> then);
  bool has_last_copy(const identity& topic);
  void start_requested_replica(const identity& topic);
  void update_record(const identity& topic, const std::function<void(replica_record&)>& change);
  void record_links(const identity& topic);
  void record_holes(const identity& topic, open_log& log);
  internal::log_peers company_of(const identity& topic) const;
  expected<unit> review(const identity& topic);
  void open(const identity& topic, const identity& domain, time_ms erased_ms);
  expected<unit> take_part(const identity& topic, bool is_replica);
  void seat_readers(const identity& topic, open_log& log, const std::vector<subscriber_token>& tokens);
  bool is_settled(const open_log& log) const;
  void close(const identity& topic);
  void erase_if_ended(const identity& topic);
  void erase_closed(const identity& topic);
  void erase(internal::log_label label);
  void sweep(std::uint64_t number);
  void note_size(const identity& topic, std::uint64_t size_bytes);
  void perform(const identity& topic, open_log& log);

  topic_shell& shell_;
  internal::log_budget budget_;
  std::map<identity, open_log> open_;
  std::map<identity, std::vector<internal::log_label>> closed_;
  std::map<identity, topic_retention> requested_replicas_; ///< to keep topics whose domain is not known yet
  std::set<identity> unreviewed_, touched_;
  std::set<identity> wanted_, forgotten_; ///< their next review opens these logs, or erases them
  std::set<identity> replicas_;           ///< the topics in which topic_log_token subscribes
  std::vector<topic_log_body> for_closed_;
  /// The replicas to which each log was offered since the start, with the times of their statements.
  std::map<identity, std::map<identity, time_ms>> offered_to_;
  std::set<std::pair<time_ms, identity>> timers_;
  std::set<std::pair<time_ms, identity>> expiries_; ///< when closed logs have events to drop
  std::map<identity, std::uint64_t> forced_drops_;  ///< see topic_report
};

} // namespace hanse
