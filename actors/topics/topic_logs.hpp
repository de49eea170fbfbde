// The logs of the kept topics in which this node takes part (domains/history/internal/kept_topic.hpp). It opens, closes
// and erases them, and connects them to the store, the multicast and the subscribers.
#pragma once

#include "hanse/actors/topics/topic_shell.hpp"
#include "hanse/domains/history/internal/kept_topic.hpp"

namespace hanse {

class topic_shell::logs {
public:
  explicit logs(topic_shell& shell) : shell_(shell) {}

  /// Reads which logs the disk has. `requests` are the records of topic_kept_table.
  void restore(const std::vector<record>& requests);

  /// Begins, changes or ends this node's keeping. Without a retention, an earlier one stays. Only `force` lets the
  /// last replica end, which erases its events.
  expected<unit> keep(const identity& topic, bool wanted, std::optional<topic_retention> retention, bool force = false);

  /// Whether a topic has a replica, or this node has a log of it.
  bool may_have_events(const identity& topic) const;

  /// Erases the log of a topic that nobody keeps any more, unless it is open.
  void erase_closed(const identity& topic);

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

  /// Whether the open log of a topic has nothing left to do but to serve its users here.
  bool is_settled(const identity& topic) const;

  /// Closes a settled log at once if it has no user, so that its place is free.
  void close_if_unused(const identity& topic);

  bool keeps(const identity& topic) const; ///< whether this node has the open log of a replica

  /// The machine's clock was set ahead.
  void note_clock_step(time_ms step_ms);

  /// Whether the body of a large event comes from its publisher's log, and not from the blocks.
  bool fetches_body(const topic_deliver& d) const;

  /// Makes an entry for the open log of a topic. `large` is the body of the last event if that came from the blocks.
  /// They do not say which secret has encoded it, so this tries that of each pre-shared key.
  expected<internal::entry_ptr> make_entry(const identity& topic, const chain_range& range,
                                           const std::shared_ptr<const event_parcel>& parcel,
                                           const shared_bytes& large) const;

  /// Takes an event that the multicast has delivered.
  void offer(const topic_deliver& d);
  void pass(topic_pass join);
  void receive(const topic_log_body& body);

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
  /// Consecutive events of one parcel.
  struct live_run {
    chain_range range;
    std::shared_ptr<const event_parcel> parcel;
    internal::live_origin origin = internal::live_origin::logged;
  };
  struct open_log {
    std::unique_ptr<internal::kept_topic> machine;
    std::optional<live_run> run = {};
    std::vector<std::function<void()>> after_next_commit = {};
    std::optional<std::pair<bool, std::vector<chain_range>>> recorded = {}; ///< `is_repairing`, and its holes
    time_ms due_ms = UINT64_MAX, offers_until_ms = 0;
    bool is_kept = true, is_used = true; ///< otherwise it closes when it is idle
    bool has_told_heads = false;         ///< to the multicast
    bool has_taken_unlogged = false;     ///< and the shell forgets them after the commit
    bool has_ended_chains = false;       ///< see `take_ended_chains`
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
  expected<unit> open(const identity& topic, const identity& domain, time_ms erased_ms);
  std::vector<multicast_deliver> restore_unlogged(const identity& topic, internal::kept_topic& log);
  void seat_readers(const identity& topic, open_log& log, const std::vector<subscriber_token>& tokens, bool was_live);
  void close(const identity& topic);
  void return_to_multicast(const identity& topic, const internal::topic_log& log);
  void erase_if_ended(const identity& topic);
  void erase(internal::log_label label);
  void sweep(std::uint64_t number);
  internal::live_origin origin_of(const topic_deliver& d) const;
  void end_run(const identity& topic, open_log& log, const shared_bytes& large = {});
  void perform(const identity& topic, open_log& log);
  void take_unlogged(const identity& topic, open_log& log);
  void take_ended_chains(const identity& topic, open_log& log);

  topic_shell& shell_;
  std::map<identity, open_log> open_;
  std::map<identity, std::vector<internal::log_label>> closed_;
  std::map<identity, topic_retention> requested_replicas_; ///< to keep topics whose domain is not known yet
  std::set<identity> unreviewed_, touched_;
  /// The replicas to which each log was offered since the start, with the times of their statements.
  std::map<identity, std::map<identity, time_ms>> offered_to_;
  std::set<std::pair<time_ms, identity>> timers_;
  std::set<std::pair<time_ms, identity>> expiries_; ///< when closed logs have events to drop
  std::map<identity, std::uint64_t> forced_drops_;  ///< see topic_report
  /// The receivers of the events that the multicast had before their log was opened.
  const std::shared_ptr<const std::vector<subscriber_token>> of_earlier_ =
      std::make_shared<const std::vector<subscriber_token>>(1, topic_log_token);
};

} // namespace hanse
