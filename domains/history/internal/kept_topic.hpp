// The events of a topic at one node. Start here. Sans-IO.
//
// Every node that takes part has a log (topic_log.hpp). A replica's log is whole. Any other one is a tail, which has
// the latest events. Both also hold the events that they owe to other replicas (retention_guard.hpp). A log takes an
// event only after all that it depends on, so a node that hands over its own events can also hand over their past.
//
// Events reach a log in three ways: its node publishes them (log_publishing.hpp), the dissemination brings them, or the
// log fetches them from another one (log_fetch.hpp). It asks each new neighbour, and then one of them now and then. A
// replica also searches them for the events of its holes (log_repair.hpp). Subscribers only read logs
// (log_readers.hpp).
#pragma once

#include "hanse/domains/history/internal/cursor_folding.hpp"
#include "hanse/domains/history/internal/log_publishing.hpp"
#include "hanse/domains/history/internal/log_readers.hpp"
#include "hanse/domains/history/internal/log_repair.hpp"
#include "hanse/protocols/topics/live_events.hpp"

namespace hanse::internal {

/// How far the import of an archive of an earlier release is.
enum class import_stage : std::uint8_t {
  none,
  local,  ///< it reads this node's disk; nothing else enters the log, and nobody reads it
  remote, ///< it waits for what that disk has lacked; only the readers of these events wait, too
};

/// Not thread-safe. After its inputs, and when `next_timer` is due, call `take_effects`.
class kept_topic {
public:
  /// `labels`: of the logs that the disk has for the topic.
  kept_topic(log_host host, const std::vector<log_label>& labels, time_ms now);
  kept_topic(const kept_topic&) = delete;
  kept_topic& operator=(const kept_topic&) = delete;

  void set_peers(log_peers peers, time_ms now);
  void erase_until(time_ms date_ms) { log_->erase_until(date_ms); } ///< as log_peers says, before it is known

  /// Sets how large a tail may be. See log_budget.
  void set_tail_bytes(std::uint64_t size_bytes);

  /// Takes the events that the dissemination has brought.
  void offer(const topic_parcel& live, time_ms now);
  std::size_t early_events() const; ///< that wait for events on which they depend

  void set_import_stage(import_stage stage) noexcept { import_ = stage; }
  void import(const entry_ptr& entry, time_ms now);

  /// Whether the log has got all that the reachable logs can give it.
  bool has_caught_up(time_ms now) const;

  /// Offers the whole log to the replicas, because they may lack what earlier replicas or disks have confirmed.
  void offer_to_replicas(time_ms now);
  bool is_offering() const noexcept { return !offered_.empty(); } ///< it still owes some of that

  /// See topic_log::set_reader_positions.
  void set_reader_positions(std::vector<topic_cursor> positions) {
    log_->set_reader_positions(std::move(positions), context_.tail_bytes);
  }

  /// Errors: those of log_publishing::add, and of the disk.
  expected<unit> publish(const std::shared_ptr<event_signer>& signer, log_publication& p);

  /// Handles a body from a member's log. Errors: those of decode_log_message.
  expected<unit> receive(const identity& from, byte_view body, time_ms now);

  // --- sync files ---

  /// Returns the next entries and gaps after the cursor, and moves it. None at the end, or at `until`.
  /// Errors: those of the disk.
  expected<std::vector<bytes>> sync_items_after(topic_cursor& cursor, const std::optional<topic_cursor>& until) const;

  /// Takes such items from a member, and returns how many events were new, and how many it has left out.
  /// Errors: `queue_full` (try again), those of open_entry and verify_signature.
  expected<std::pair<std::uint64_t, std::uint64_t>> take_from_file(const identity& author, std::span<const bytes> items,
                                                                   time_ms now);

  /// Takes the word of a file's writer for a receipt. Its log ends at `tops`, and has holes from `before` to `after`.
  void take_holdings(const identity& author, const topic_cursor& tops, const topic_cursor& before,
                     const topic_cursor& after);

  // --- as those of log_readers ---

  void subscribe(std::uint64_t token, topic_cursor from, replica_wait wait = {}) {
    readers_.open(token, std::move(from), wait);
  }
  void subscribe(std::uint64_t token, std::uint32_t history, time_ms began_ms, time_ms now, replica_wait wait = {});
  void unsubscribe(std::uint64_t token) { readers_.close(token); }
  std::vector<std::uint64_t> subscribers() const { return readers_.tokens(); }
  bool has_subscriber(std::uint64_t token) const { return readers_.contains(token); }
  log_batch read(std::uint64_t token, std::size_t bytes_max, time_ms now);
  topic_cursor folded(const topic_cursor& cursor) const { return internal::folded(cursor, *log_, context_.host); }

  void committed(time_ms now);
  log_effects take_effects(time_ms now);
  time_ms next_timer() const;

  /// For a node that stops: asks a replica how far it is, or any neighbour in a topic without one. Returns the number
  /// of own events for which it should wait.
  std::uint64_t hand_over(time_ms now);
  std::uint64_t events_only_in_memory() const; ///< that were published here, and that a stop would lose

  /// For a node that goes for good, in a topic without a replica: lets one of the `custodians` copy the events that
  /// other members could get only here. Call it until it returns 0, the number of such events that no custodian has
  /// confirmed.
  std::uint64_t transfer_custody(std::vector<identity> custodians, time_ms now);

  /// Whether nothing waits for the disk or for a confirmation.
  bool is_idle() const;

  bool is_current() const noexcept { return readers_.is_current(); }
  const topic_log& log() const noexcept { return *log_; }
  const std::vector<log_obstacle>& holes() const noexcept { return repair_.holes(); } ///< see topic_log::holes
  bool is_repairing() const noexcept { return context_.is_repairing; }
  std::vector<log_label> labels() const;
  const error& failure() const noexcept { return failure_; }
  std::vector<identity> awaited_replicas() const;

private:
  struct early_entry {
    entry_ptr entry;
    identity from; ///< empty if the sender has no log
    time_ms came_ms = 0;
  };
  /// A time in which this node was off or asleep, and may have missed a new replica or a longer retention.
  struct absence {
    time_ms at_ms = 0;            ///< what members have said before this time is out of date
    time_ms over_ms = UINT64_MAX; ///< when it stops waiting for further members
  };
  struct custody_transfer {
    identity custodian = {};
    time_ms heard_ms = 0;              ///< when that custodian was chosen, or has last confirmed more
    topic_cursor confirmed = {};       ///< by any custodian
    std::vector<chain_mark> open = {}; ///< the tops beyond that
  };
  struct served {
    time_ms since_ms = 0;
    std::size_t size_bytes = 0;
  };

  // kept_topic.cpp
  bool survives(const expected<unit>& done);
  bool is_paused() const noexcept { return import_ == import_stage::local; }
  bool is_full() const;
  bool has_capacity() const;
  bool append(const entry_ptr& entry, time_ms now);
  void append_gap(const entry_ptr& gap, time_ms now);
  time_ms patience_for(const early_entry& e) const;
  bool place(const early_entry& e, time_ms now);
  void place_early(time_ms now);
  void follow_role();
  void follow_absence(time_ms now);
  void repair_holes(time_ms now);
  void submit(time_ms now);

  void take_second_log(time_ms now); ///< in migrations/second_log.cpp

  // log_exchange.cpp
  void poll_soon(time_ms delay_ms, time_ms now);
  void look(time_ms now);
  time_ms busy_pause_ms() const;
  void poll(time_ms now);
  void announce_heads();
  void reconcile(time_ms now);
  std::optional<topic_retention> longest_retention_of(const identity& node) const;
  void offer_unconfirmed();
  void ask_longest_replicas(time_ms now);
  std::vector<chain_key> wanted_receipts(const identity& from) const;
  void note_ahead(const identity& node, const chain_mark& watermark, time_ms now);
  void take_receipts(const identity& from, const log_answer& answer);
  void give_receipts(const identity& to, const log_ask& ask, log_answer& answer, time_ms now);
  void skip(const identity& from, const std::vector<log_obstacle>& ranges, time_ms now);
  void take(const identity& from, log_answer answer, time_ms now);
  void take(const identity& from, log_ask ask, time_ms now);
  void take(const identity& from, const log_start_ask& ask, time_ms now);
  void take(const identity& from, log_start_answer answer, time_ms now) { readers_.take(from, std::move(answer), now); }
  void take(const identity& from, const log_notice& notice, time_ms now);
  void take(const identity& from, const log_custody_request& offered, time_ms now);
  void answer(const identity& to, const log_ask& ask, time_ms now);
  served* allowance_of(const identity& node, time_ms now);

  log_context context_;
  std::unique_ptr<topic_log> log_;
  std::unique_ptr<topic_log> second_log_; ///< see log_kind::growing
  topic_cursor second_log_at_;
  log_publishing publishing_{context_};
  log_readers readers_{context_};
  log_fetch fetch_{context_, 0};
  log_repair repair_{context_};
  error failure_;
  import_stage import_ = import_stage::none;
  bool is_committing_ = false;
  std::optional<absence> absence_ = absence{0, UINT64_MAX}; ///< until this node has heard what it has missed

  std::deque<early_entry> early_; ///< in the order of their arrival
  std::size_t early_bytes_ = 0;
  time_ms early_ms_ = UINT64_MAX; ///< when they are tried again

  time_ms poll_ms_ = 0, poll_pause_ms_ = 0, changed_ms_ = 0, receipt_ms_ = 0, warning_ms_ = 0;
  bool may_skip_ = true, may_repeat_ask_ = false;     ///< each once between two polls
  std::uint64_t offer_ticket_ = 0;                    ///< the last one before `offer_to_replicas`
  std::map<chain_key, std::uint64_t> offered_;        ///< the offered tops that it still owes
  std::map<identity, std::vector<chain_mark>> ahead_; ///< what other logs have said that they have
  time_ms ahead_ms_ = UINT64_MAX;                     ///< when they are asked, unless the dissemination has brought it
  std::optional<std::pair<identity, chain_mark>> last_fetched_; ///< the last event that was fetched, and from whom
  time_ms notice_ms_ = 0;
  custody_transfer custody_;
  std::set<identity> custody_for_;       ///< the members whose logs this one copies although it is unused
  std::map<identity, log_ask> deferred_; ///< are answered after the next commit
  std::map<identity, served> served_;    ///< in this second
};

} // namespace hanse::internal
