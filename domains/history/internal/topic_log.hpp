// The log of one topic on a node's disk. Each publisher's chain is a set of ranges of events, with holes between them.
// A log grows at its end, in a causal order, and a replica's log also fills its holes. Its memory grows with the number
// of chains and holes, and not with that of events. kept_topic.hpp feeds it, and log_rows.hpp has the layout.
#pragma once

#include "hanse/domains/history/internal/log_entry.hpp"
#include "hanse/domains/history/internal/retention_guard.hpp"
#include "hanse/protocols/wire/durable.hpp"

#include <set>

namespace hanse::internal {

inline constexpr std::string_view topic_log_table = "topic-log";
inline constexpr std::size_t log_chains_max = 2 * cursor_chains_max; ///< if no publisher has chains to forget

inline constexpr time_ms tail_age_ms = 7ULL * 24 * 3'600'000; ///< then a tail drops what it does not owe

using log_writes = std::vector<key_value_write>;

/// Returns at most `limit` committed rows with `from` <= key < `to`. Without `with_values`, values may be missing.
using log_disk = std::function<expected<log_writes>(byte_view from, byte_view to, std::size_t limit, bool with_values)>;

/// The numbers are stored.
enum class log_kind : std::uint8_t {
  tail = 0,    ///< has the latest events, and those that no replica has yet
  whole = 1,   ///< of a replica
  growing = 2, ///< a second log, which a new replica of release 0.6 was still filling
  ended = 3,   ///< is being erased
};

/// Names a log on the disk.
struct log_label {
  std::uint64_t number = 0;
  identity topic, domain;
  log_kind kind = log_kind::tail;
};

expected<std::vector<log_label>> read_labels(const log_disk& disk);
key_value_write write_of(const log_label& label);

/// Returns the next writes that erase an ended log, or none if it is gone.
expected<log_writes> erase_more(const log_disk& disk, std::uint64_t number);

/// Why a log cannot give a reader the next events of a chain.
struct log_obstacle {
  chain_range range;
  std::optional<gap_reason> gap = {}; ///< none: it has them, but they depend on events behind another obstacle
  time_ms stored_ms = 0;              ///< see log_entry::gap_ms; without a gap, the date of the events
};

/// The next entries for a reader, in causal order. If there are none, `obstacles` says what else there is.
struct log_page {
  std::vector<packed_entry> entries;
  std::vector<log_obstacle> obstacles; ///< ascending
};

/// An obstacle holds back the entries that name its events. Any later entry may depend on it, too, through events that
/// the log lacks. So it also holds back those that were published after `free_until_ms`, which the reader chooses.
inline constexpr time_ms no_date_ms = 0, any_date_ms = wire_number_max;

struct log_totals {
  std::uint64_t events = 0, size_bytes = 0, entries = 0;
};

/// Not thread-safe. Readers see an entry once it is committed. Errors are those of the disk.
class topic_log {
public:
  topic_log(log_disk disk, const log_label& label) : disk_(std::move(disk)), label_(label), tops_{label.topic} {}

  expected<unit> load();

  const log_label& label() const noexcept { return label_; }
  void set_kind(log_kind kind);

  // --- appending ---

  /// The last entry of each chain, committed or not.
  const topic_cursor& tops() const noexcept { return tops_; }
  std::uint64_t stored_top(const chain_key& chain) const; ///< the last committed one

  /// Whether the entry continues its chain, and the log has all that it depends on.
  bool fits(const log_entry& entry) const;

  /// Takes what the log lacks of an entry, at its end or in its `holes`. All events enter here. Missing events before
  /// the entry become a hole, and so does an entry that was erased. Error: `table_full`.
  expected<unit> append(const entry_ptr& offered, time_ms now, bool is_own = false);

  /// Returns the proof if the entry contradicts an event of this log.
  expected<std::optional<fork_proof>> fork_with(const log_entry& entry) const;

  /// Makes the entry a head, although the log has skipped it.
  void note_seen(const log_entry& entry);

  /// Returns the last event of each chain, in the order in which the log has got them.
  std::vector<chain_mark> tops_by_arrival() const;

  /// The events on which no other one depends.
  std::vector<chain_mark> heads() const;

  /// The number of the last message of each durable engine that was published (call_header.hpp).
  const std::map<identity, std::uint64_t>& senders() const noexcept { return senders_; }
  void note_sender(const identity& engine, std::uint64_t number);

  // --- holes ---

  /// Returns the holes that the retention of a replica covers, ascending. A tail leaves its holes to the replicas.
  std::vector<log_obstacle> holes(time_ms now) const;
  bool lacks_some_of(const chain_range& range, time_ms now) const;

  /// Returns whether the `holes` may have changed since the last call, other than by their age.
  bool take_change_of_holes() noexcept { return std::exchange(have_holes_changed_, false); }

  /// Whether events are in a hole that readers still see, because the commit is to come.
  bool is_filling() const noexcept { return uncommitted_fills_ != 0; }

  // --- what replicas have ---

  /// Returns the last event of a chain that this log has dropped or skipped, and will not fetch again.
  std::uint64_t last_missing(const chain_key& chain, time_ms now) const;

  /// Whether this log has none of the events of a chain after `seq` and until `last`.
  bool has_none_between(const chain_key& chain, std::uint64_t seq, std::uint64_t last) const;

  /// Notes that some replica has these events. It counts only if replicas also have the earlier ones of this log.
  void note_safe(const chain_range& range);
  std::uint64_t safe_top(const chain_key& chain) const;

  /// Returns the chains with events that no other replica is known to have, those of this node first. A replica's log
  /// returns only the chains that wait for a receipt before they expire. A topic without a replica has none.
  std::vector<chain_key> unsafe_chains(std::size_t count_max) const;
  std::uint64_t unsafe_own_events() const;

  /// Returns the tops of the chains that still have events, and were published here or by a publisher that `is_chosen`.
  std::vector<chain_mark> own_tops(const std::function<bool(const identity&)>& is_chosen) const;

  /// Returns the ranges beyond `from` that a tail may skip, if the ranges hold more than `events_min` events.
  std::vector<log_obstacle> skippable(const topic_cursor& from, std::uint64_t events_min) const;

  // --- retention ---

  /// Beyond its retention, a log holds the events that it owes to `others`, while it has at most `reserve_bytes`.
  void set_retention(const topic_retention& retention, const std::vector<topic_retention>& others,
                     std::uint64_t reserve_bytes);

  /// Whether this node keeps the topic only for its durable subscribers. See automatic_retention.
  bool is_automatic() const noexcept;

  /// Lets an automatic log hold the events that all of these readers have passed only as a tail would.
  void set_reader_positions(std::vector<topic_cursor> positions, std::uint64_t tail_bytes);

  /// While expiry is suspended, only the size of the retention drops events.
  void suspend_expiry(bool is_suspended);

  /// Lets events expire this much later, because the clock may be ahead by that.
  void set_clock_lead(time_ms lead_ms);

  const retention_guard& drop_guard() const noexcept { return drop_guard_; }
  void note_receipt(const topic_retention& of_giver, chain_mark watermark);
  void forget_receipts() { drop_guard_.forget_receipts(); }

  /// Returns the chains with events that a replica with this retention has yet to confirm.
  std::vector<chain_key> owed_chains(const topic_retention& retention) const;

  /// Whether it holds events beyond its retention because another replica may need them.
  bool is_overdue() const noexcept { return is_overdue_; }

  /// Returns how many owed events it had to drop since the last call.
  std::uint64_t take_forced_drops() noexcept { return std::exchange(forced_drops_, 0); }

  /// Erases the events that were published until this date, and takes none of them again.
  void erase_until(time_ms date_ms);
  time_ms erased_ms() const noexcept { return erased_ms_; }

  /// Returns the entry, or a gap in its place if its events are erased.
  entry_ptr unless_erased(const entry_ptr& entry) const;

  /// Drops some of what is erased or exceeds the retention. Not even a quota makes a tail drop what no replica has got,
  /// unless all replicas are automatic. A subscriber that never returns must not stop the publishers.
  expected<unit> trim(time_ms now);
  time_ms next_trim_ms() const noexcept { return trim_ms_; }

  // --- reading ---

  /// Returns at least one entry if there is one, and more up to `bytes_max`. A large body comes alone.
  expected<log_page> read(const topic_cursor& from, std::size_t bytes_max, time_ms free_until_ms) const;

  /// Returns the cursor before the last `history` events that were stored before `at_ms`, or none if there are fewer.
  /// A tail also returns none if it lacks one of those events, or a later one.
  expected<std::optional<topic_cursor>> cursor_before(std::uint64_t history, time_ms at_ms) const;

  bool has_gaps() const;
  const log_totals& totals() const noexcept { return totals_; }
  std::uint64_t bytes_of(const identity& publisher) const;

  // --- commits ---

  struct appended {
    entry_ptr entry;
    bool is_own = false;
    bool fills_hole = false;
  };

  /// Adds the changes to `writes`. Call `committed` before the next call.
  void take_writes(log_writes& writes);
  std::vector<appended> committed();
  std::size_t uncommitted_bytes() const noexcept { return uncommitted_bytes_; }
  std::uint64_t uncommitted_events() const noexcept { return end_ - committed_end_; }
  bool is_committed() const noexcept { return next_.empty() && committing_.empty(); }

  void audit() const; ///< see crypto/internal/assertions.hpp

private:
  /// What the key of an entry's row says. So finding entries reads no events.
  /// An entry that fills a hole has the position and the time of that hole.
  struct entry_key {
    std::uint64_t last = 0;
    std::uint64_t position = 0; ///< of its last event among all events that the log has got at its end
    time_ms stored_ms = 0;
    std::uint64_t size = 0;   ///< 0: a gap
    time_ms published_ms = 0; ///< 0 unless it fills a hole
  };

  struct hole {
    std::uint64_t first = 0;
    gap_reason reason = gap_reason::lost;
    entry_key row;
  };

  /// The log has entries for the events after `floor`.
  struct chain {
    std::uint64_t floor = 0;
    gap_reason floor_reason = gap_reason::lost;
    time_ms floor_ms = 0;
    entry_key top;
    std::uint64_t safe = 0;
    std::uint64_t head = 0; ///< 0: other chains depend on all of this one
    log_totals totals;
    bool is_own = false;
    std::uint64_t stored = 0;                    ///< the last committed event
    std::uint64_t stored_floor = 0;              ///< above `floor` until the entries between them are committed
    std::map<std::uint64_t, hole> holes = {};    ///< above the floor, by their last events
    bool is_crowded_out = false;                 ///< the size of the retention has raised the floor
    std::optional<digest> tip = {};              ///< the id of the last event, if it has come in this run
    mutable std::optional<entry_key> first = {}; ///< of its first entry, once that was read
  };

  struct stored_entry {
    packed_entry packed;
    std::optional<gap_reason> gap;
    std::vector<chain_mark> needs;
  };

  bytes key_of(char kind, byte_view rest = {}) const;
  bytes key_of(char kind, const chain_key& key) const;
  bytes key_of(const chain_key& key, const entry_key& entry) const;
  expected<unit> load_row(const key_value_write& row);
  expected<unit> load_holes(const chain_key& key, chain& c) const;
  void put(const chain_key& key, chain& c, const log_entry& entry, time_ms now);
  void put_row(const chain_key& key, chain& c, std::uint64_t first, entry_key row, const log_entry& entry);
  void put_hole(const chain_key& key, chain& c, const hole& h);
  void fill(const chain_key& key, chain& c, const entry_ptr& entry, time_ms now);
  bool retains(time_ms stored_ms, gap_reason reason, time_ms now) const;
  bool retains_floor(const chain& c, time_ms now) const;
  void count(const chain_key& key, chain& c, std::uint64_t events, std::uint64_t size, std::int64_t sign);

  expected<std::vector<entry_key>> keys_from(const chain_key& key, std::uint64_t seq, std::size_t limit) const;
  expected<entry_key> first_of(const chain_key& key, const chain& c) const;
  expected<stored_entry> read_entry(const chain_key& key, const entry_key& entry) const;
  expected<entry_ptr> entry_with(const chain_mark& event) const;
  using key_test = std::function<bool(const entry_key&)>;
  expected<std::pair<std::uint64_t, entry_key>> find_first(const chain_key& key, const chain& c,
                                                           const key_test& test) const;

  expected<std::optional<topic_cursor>> step_back(topic_cursor at, std::uint64_t events, std::uint64_t position) const;

  void trim_soon() noexcept { trim_ms_ = 0; }
  expected<bool> erase_an_entry();
  bool awaits_second_copy(const chain& c) const;
  expected<bool> may_drop(const chain_key& key, const chain& c) const;
  bool is_spent(const chain_key& key, const entry_key& entry, time_ms now) const;
  time_ms owed_until(const chain_key& key, const entry_key& entry) const;
  void drop_first(const chain_key& key, chain& c);
  void give_up_first(const chain_key& key, chain& c, time_ms now);
  expected<bool> forget_a_chain(time_ms now);
  expected<unit> drop_or_plan(time_ms now);

  log_disk disk_;
  log_label label_;
  std::map<chain_key, chain> chains_;
  topic_cursor tops_;
  std::set<chain_key> heads_, unsafe_;
  std::set<chain_key> unerased_; ///< chains that may begin with erased events
  std::map<identity, std::uint64_t> publisher_bytes_, senders_;
  log_totals totals_;
  std::uint64_t end_ = 0; ///< the position of the last event
  topic_retention retention_;
  retention_guard drop_guard_;
  std::vector<topic_cursor> reader_positions_; ///< empty: they are not known yet
  std::uint64_t reserve_bytes_ = 0, tail_bytes_ = 0, forced_drops_ = 0;
  bool has_other_replicas_ = true, are_others_automatic_ = false; ///< the latter also holds if there are none
  time_ms trim_ms_ = 0, erased_ms_ = 0;
  time_ms clock_lead_ms_ = 0;
  bool have_holes_changed_ = true, is_overdue_ = false, is_expiry_suspended_ = false;
  bool has_had_losses_ = false; ///< it has gone on without events, so a later entry may precede one of its causes

  log_writes writes_;
  std::set<chain_key> changed_;
  std::vector<appended> next_, committing_;
  std::uint64_t committing_end_ = 0, committed_end_ = 0;
  std::size_t uncommitted_bytes_ = 0, uncommitted_fills_ = 0;
};

} // namespace hanse::internal
