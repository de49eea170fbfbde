// The rows of a log, and what changes them. topic_log_reading.cpp finds entries.
#include "hanse/domains/history/internal/topic_log.hpp"

#include "hanse/crypto/internal/assertions.hpp"
#include "hanse/domains/history/internal/log_rows.hpp"
#include "hanse/protocols/topics/topic_keeping.hpp"

#include <algorithm>

namespace hanse::internal {

namespace {

constexpr std::size_t log_rows_at_once = 1024;
constexpr std::size_t drops_per_commit_max = 256;

constexpr auto log_chain_fields = [](auto& c, const auto& f) {
  f(c.floor, field(c.floor_reason, gap_forgotten), c.floor_ms, c.top.last, c.top.position, c.top.stored_ms, c.safe,
    c.head, c.totals.events, c.totals.size_bytes, c.totals.entries, c.is_own);
};

bytes label_key(std::uint64_t number) {
  auto key = to_bytes("d");
  append_number(key, number);
  return key;
}

} // namespace

// --- all logs of a node ---

expected<std::vector<log_label>> read_labels(const log_disk& disk) {
  HANSE_TRY(const auto rows, disk(as_byte_view("d"), as_byte_view("e"), SIZE_MAX, true));
  std::vector<log_label> labels;
  for (const auto& [key, value] : rows) {
    auto& label = labels.emplace_back();
    label.number = number_at(key, 1);
    msgpack_reader in{*value};
    read_array(in, label.topic, label.domain, field(label.kind, log_kind::ended));
    HANSE_CHECK(in.finish());
  }
  return labels;
}

key_value_write write_of(const log_label& label) {
  return {label_key(label.number), encode_array(label.topic, label.domain, label.kind)};
}

expected<log_writes> erase_more(const log_disk& disk, std::uint64_t number) {
  HANSE_TRY(auto rows, disk(log_prefix(number), log_prefix(number + 1), log_rows_at_once, false));
  if (rows.empty()) {
    HANSE_TRY(rows, disk(label_key(number), label_key(number + 1), 1, false));
  }
  for (auto& row : rows) row.value.reset();
  return rows;
}

// --- rows ---

bytes topic_log::key_of(char kind, byte_view rest) const {
  auto key = log_prefix(label_.number);
  key.push_back(static_cast<std::byte>(kind));
  hanse::append(key, rest);
  return key;
}

bytes topic_log::key_of(char kind, const chain_key& key) const {
  auto row = key_of(kind, key.publisher.wire());
  append_number(row, key.epoch);
  return row;
}

bytes topic_log::key_of(const chain_key& key, const entry_key& entry) const {
  auto row = key_of(entry_row, key);
  for (const auto number : {entry.last, entry.position, entry.stored_ms, entry.size}) append_number(row, number);
  if (entry.published_ms != 0) append_number(row, entry.published_ms);
  return row;
}

expected<unit> topic_log::load() {
  for (auto from = key_of(chain_row);;) {
    HANSE_TRY(const auto rows, disk_(from, key_of(entry_row), log_rows_at_once, true));
    for (const auto& row : rows) HANSE_CHECK(load_row(row));
    if (rows.size() < log_rows_at_once) break;
    from = rows.back().key;
    from.emplace_back();
  }
  committed_end_ = end_;
  for (auto& [key, c] : chains_) HANSE_CHECK(load_holes(key, c));
  return ok();
}

/// The totals of a chain say how many events its holes have, so a chain without holes needs no reading.
expected<unit> topic_log::load_holes(const chain_key& key, chain& c) const {
  auto missing = c.top.last - c.floor - c.totals.events;
  for (auto seq = c.floor; missing > 0 && seq < c.top.last;) {
    HANSE_TRY(const auto rows, keys_from(key, seq + 1, log_rows_at_once));
    for (const auto& row : rows) {
      const auto first = std::exchange(seq, row.last) + 1;
      if (row.size != 0) continue;
      HANSE_TRY(const auto stored, read_entry(key, row));
      c.holes[row.last] = {first, stored.gap.value_or(gap_reason::lost), row};
      missing -= std::min(missing, row.last - first + 1);
    }
  }
  return ok();
}

expected<unit> topic_log::load_row(const key_value_write& row) {
  const auto rest = byte_view{row.key}.subspan(log_prefix_size);
  if (rest.size() <= identity::size_bytes) return errc::truncated;
  HANSE_TRY(const auto id, identity::decode_unchecked(rest.subspan(1, identity::size_bytes)));
  msgpack_reader in{*row.value};
  const auto kind = static_cast<char>(rest[0]);
  if (kind == loss_row) {
    has_had_losses_ = true;
    return ok();
  }
  if (kind != chain_row) {
    read_array(in, (kind == sender_row ? senders_ : tops_.first_epochs)[id]);
    return in.finish();
  }
  const chain_key key{id, number_at(rest, 1 + identity::size_bytes)};
  auto& c = chains_[key];
  transfer(in, c, log_chain_fields);
  tops_.marks[key] = c.stored = c.top.last;
  c.stored_floor = c.floor;
  if (c.head != 0) heads_.insert(key);
  if (c.safe < c.top.last) unsafe_.insert(key);
  end_ = std::max(end_, c.top.position);
  totals_.events += c.totals.events;
  totals_.entries += c.totals.entries;
  totals_.size_bytes += c.totals.size_bytes;
  if (c.totals.size_bytes != 0) publisher_bytes_[id] += c.totals.size_bytes;
  return in.finish();
}

void topic_log::set_kind(log_kind kind) {
  if (std::exchange(label_.kind, kind) == log_kind::whole) // it may have the only copies, like a publisher
    for (auto& [key, c] : chains_) {
      c.is_own = true;
      c.safe = 0; // the replicas from which it has fetched may have dropped these events since
      if (c.top.last != 0) unsafe_.insert(key);
      changed_.insert(key);
    }
  writes_.push_back(write_of(label_));
  have_holes_changed_ = true;
  trim_soon();
}

void topic_log::take_writes(log_writes& writes) {
  assert_that(committing_.empty(), "a log has one commit at a time");
  for (auto& write : std::exchange(writes_, {})) writes.push_back(std::move(write));
  for (const auto& key : std::exchange(changed_, {})) {
    auto& row = writes.emplace_back(key_value_write{key_of(chain_row, key), {}});
    if (const auto c = chains_.find(key); c != chains_.end())
      log_chain_fields(c->second, [&row](const auto&... fields) { row.value = encode_array(fields...); });
  }
  committing_ = std::exchange(next_, {});
  committing_end_ = end_;
}

std::vector<topic_log::appended> topic_log::committed() {
  for (const auto& [entry, is_own, fills_hole] : committing_) {
    uncommitted_bytes_ -= entry->size();
    if (const auto c = chains_.find(entry->range.chain); c != chains_.end() && !fills_hole)
      c->second.stored = std::max(c->second.stored, entry->range.last);
    if (fills_hole && --uncommitted_fills_ == 0)
      for (auto& [key, c] : chains_) {
        c.stored_floor = c.floor;
        c.first.reset();
      }
    trim_soon();
  }
  committed_end_ = committing_end_;
  return std::exchange(committing_, {});
}

// --- appending ---

std::uint64_t topic_log::stored_top(const chain_key& key) const {
  const auto c = chains_.find(key);
  return c == chains_.end() ? tops_.mark_of(key) : c->second.stored;
}

bool topic_log::fits(const log_entry& entry) const {
  const auto is_here = [this](const chain_mark& need) { return need.seq <= tops_.mark_of(need.chain); };
  return is_here({entry.range.chain, entry.range.first - 1}) && std::ranges::all_of(entry.needs, is_here);
}

expected<unit> topic_log::append(const entry_ptr& offered, time_ms now, bool is_own) {
  const auto entry = unless_erased(offered);
  const auto& [key, first, last] = entry->range;
  const auto top = tops_.mark_of(key);
  if (!entry->gap && first <= top && lacks_some_of({key, first, std::min(last, top)}, now))
    fill(key, chains_.at(key), entry, now);
  if (last <= top) return ok();
  if (top == 0 && chains_.size() >= log_chains_max)
    return error{errc::table_full, "the topic has had " + std::to_string(log_chains_max) + " publishers"};
  if (!entry->gap && first > top + 1)
    HANSE_CHECK(append(gap_entry({key, top + 1, first - 1}, gap_reason::lost, now), now));
  auto& c = chains_[key];
  c.is_own |= is_own;
  put(key, c, *entry, now);
  tops_.marks[key] = last;
  changed_.insert(key);
  if (c.safe < last) unsafe_.insert(key);
  if (!entry->gap) note_seen(*entry);
  uncommitted_bytes_ += entry->size();
  next_.push_back({entry, is_own});
  return ok();
}

/// A gap at the beginning of a chain needs no row.
void topic_log::put(const chain_key& key, chain& c, const log_entry& entry, time_ms now) {
  const auto first = c.top.last + 1, events = entry.range.last - c.top.last;
  if (!entry.gap) end_ += events;
  have_holes_changed_ |= entry.gap.has_value();
  if (entry.gap == gap_reason::lost && !std::exchange(has_had_losses_, true))
    writes_.push_back({key_of(loss_row, label_.topic.wire()), encode_array()});
  const auto stored_ms = std::max(c.top.stored_ms, entry.gap ? std::min(entry.gap_ms, now) : now);
  const bool is_empty = c.floor == c.top.last;
  c.top = {entry.range.last, end_, stored_ms, entry.size()};
  c.tip = entry.gap ? std::nullopt : std::optional{entry.parcel->ids[entry.places.back()]};
  if (!entry.gap) return put_row(key, c, first, c.top, entry);
  if (!is_empty) return put_hole(key, c, {first, *entry.gap, c.top});
  c.stored = c.stored_floor = c.floor = c.top.last;
  c.floor_reason = *entry.gap;
  c.floor_ms = stored_ms;
}

/// Stores the events of an entry from `first` to `row.last`.
void topic_log::put_row(const chain_key& key, chain& c, std::uint64_t first, entry_key row, const log_entry& entry) {
  assert_that(c.floor < first && first <= row.last && row.last <= c.top.last, "a row lies within its chain");
  const auto parcel = entry.parcel ? entry.parcel->wire.view() : byte_view{};
  const auto body = row.last == entry.range.last ? entry.large.content.view() : byte_view{};
  row.size = parcel.size() + body.size();
  auto value = msgpack_writer::with_capacity(row.size + 128 + 64 * entry.needs.size());
  write_array(value, entry.gap, first, list_of(entry.needs, SIZE_MAX, chain_mark_fields), parcel,
              body.empty() ? std::nullopt : std::optional{entry.large.secret}, body);
  writes_.push_back({key_of(key, row), std::move(value).take()});
  count(key, c, entry.gap ? 0 : row.last - first + 1, row.size, 1);
}

void topic_log::put_hole(const chain_key& key, chain& c, const hole& h) {
  put_row(key, c, h.first, h.row, {.range = {key, h.first, h.row.last}, .gap = h.reason});
  c.holes[h.row.last] = h;
}

/// Splits each hole into what lies before the entry, the entry's events, and what lies after them.
void topic_log::fill(const chain_key& key, chain& c, const entry_ptr& entry, time_ms now) {
  const auto& range = entry->range;
  if (range.first <= c.floor && retains_floor(c, now)) {
    const entry_key row{std::exchange(c.floor, range.first - 1), 0, c.floor_ms};
    put_hole(key, c, {range.first, c.floor_reason, row});
  }
  std::vector<hole> met;
  for (auto h = c.holes.lower_bound(range.first); h != c.holes.end() && h->second.first <= range.last; ++h)
    if (retains(h->second.row.stored_ms, h->second.reason, now)) met.push_back(h->second);
  assert_that(!met.empty(), "an entry fills only what the log lacks");
  for (const auto& h : met) {
    const auto first = std::max(h.first, range.first), last = std::min(h.row.last, range.last);
    c.holes.erase(h.row.last);
    writes_.push_back({key_of(key, h.row), {}});
    count(key, c, 0, 0, -1);
    if (h.first < first) put_hole(key, c, {h.first, h.reason, {first - 1, h.row.position, h.row.stored_ms}});
    const auto published_ms = std::max<time_ms>(entry->events.front().published_ms, 1);
    put_row(key, c, first, {last, h.row.position, h.row.stored_ms, 0, published_ms}, *entry);
    if (last < h.row.last) put_hole(key, c, {last + 1, h.reason, h.row});
  }
  if (range.last <= c.top.last) note_seen(*entry);
  drop_guard_.forget_receipts(key); // a receipt passes the holes that this log could not fill
  changed_.insert(key);
  have_holes_changed_ = true;
  ++uncommitted_fills_;
  uncommitted_bytes_ += entry->size();
  next_.push_back({entry, false, true});
}

void topic_log::count(const chain_key& key, chain& c, std::uint64_t events, std::uint64_t size, std::int64_t sign) {
  const auto factor = static_cast<std::uint64_t>(sign); // sums wrap around
  for (auto* totals : {&totals_, &c.totals}) {
    totals->events += factor * events;
    totals->size_bytes += factor * size;
    totals->entries += factor;
  }
  if ((publisher_bytes_[key.publisher] += factor * size) == 0) publisher_bytes_.erase(key.publisher);
}

void topic_log::note_seen(const log_entry& entry) {
  for (const auto& need : entry.needs)
    if (heads_.contains(need.chain) && chains_.at(need.chain).head <= need.seq) {
      chains_.at(need.chain).head = 0;
      changed_.insert(need.chain);
      heads_.erase(need.chain);
    }
  const auto c = chains_.find(entry.range.chain);
  if (c == chains_.end() || c->second.head >= entry.range.last) return;
  c->second.head = entry.range.last;
  changed_.insert(c->first);
  heads_.insert(c->first);
}

std::vector<chain_mark> topic_log::heads() const {
  std::vector<chain_mark> watermarks;
  for (const auto& key : heads_) watermarks.push_back({key, chains_.at(key).head});
  return watermarks;
}

std::vector<chain_mark> topic_log::tops_by_arrival() const {
  std::vector<chain_mark> tops;
  for (const auto& [key, c] : chains_) tops.push_back({key, c.top.last});
  std::ranges::stable_sort(tops, {}, [this](const chain_mark& top) {
    const auto& row = chains_.at(top.chain).top;
    return std::pair{row.stored_ms, row.position};
  });
  return tops;
}

void topic_log::note_sender(const identity& engine, std::uint64_t number) {
  senders_[engine] = number;
  writes_.push_back({key_of(sender_row, engine.wire()), encode_array(number)});
}

// --- holes ---

bool topic_log::retains(time_ms stored_ms, gap_reason reason, time_ms now) const {
  return label_.kind == log_kind::whole && reason != gap_forgotten && stored_ms > erased_ms_ &&
         stored_ms + retention_.age_ms > now;
}

/// A log that is nearly full would drop again what it has dropped, and so would an automatic one.
bool topic_log::retains_floor(const chain& c, time_ms now) const {
  const bool is_nearly_full = totals_.size_bytes > retention_.size_bytes - retention_.size_bytes / 8;
  return c.floor != 0 && retains(c.floor_ms, c.floor_reason, now) && !c.is_crowded_out &&
         !(c.floor_reason == gap_reason::expired && (is_nearly_full || is_automatic()));
}

std::vector<log_obstacle> topic_log::holes(time_ms now) const {
  std::vector<log_obstacle> found;
  if (label_.kind != log_kind::whole) return found;
  for (const auto& [key, c] : chains_) {
    if (retains_floor(c, now)) found.push_back({{key, 1, c.floor}, c.floor_reason, c.floor_ms});
    for (const auto& [last, h] : c.holes)
      if (retains(h.row.stored_ms, h.reason, now)) found.push_back({{key, h.first, last}, h.reason, h.row.stored_ms});
  }
  return found;
}

bool topic_log::lacks_some_of(const chain_range& range, time_ms now) const {
  if (range.last > tops_.mark_of(range.chain)) return true;
  const auto found = chains_.find(range.chain);
  if (found == chains_.end()) return false; // it is forgotten
  const auto& c = found->second;
  for (auto h = c.holes.lower_bound(range.first); h != c.holes.end() && h->second.first <= range.last; ++h)
    if (retains(h->second.row.stored_ms, h->second.reason, now)) return true;
  return range.first <= c.floor && retains_floor(c, now);
}

// --- what replicas have ---

std::uint64_t topic_log::last_missing(const chain_key& key, time_ms now) const {
  const auto found = chains_.find(key);
  if (found == chains_.end()) return tops_.mark_of(key);
  const auto& c = found->second;
  for (auto h = c.holes.rbegin(); h != c.holes.rend(); ++h)
    if (!retains(h->second.row.stored_ms, h->second.reason, now)) return h->first;
  return retains_floor(c, now) ? 0 : c.floor;
}

bool topic_log::has_none_between(const chain_key& key, std::uint64_t seq, std::uint64_t last) const {
  const auto found = chains_.find(key);
  if (found == chains_.end()) return true;
  const auto& c = found->second;
  seq = std::max(seq, c.floor);
  for (auto h = c.holes.upper_bound(seq); h != c.holes.end() && h->second.first <= seq + 1; ++h) seq = h->first;
  return seq >= std::min(last, c.top.last);
}

void topic_log::note_safe(const chain_range& range) {
  const auto& key = range.chain;
  const auto found = chains_.find(key);
  if (found == chains_.end()) return;
  auto& c = found->second;
  const auto seq = std::min(range.last, c.top.last);
  if (seq <= c.safe || !has_none_between(key, c.safe, range.first - 1)) return;
  c.safe = seq;
  if (c.safe == c.top.last) unsafe_.erase(key);
  changed_.insert(key);
  trim_soon();
}

std::uint64_t topic_log::safe_top(const chain_key& key) const {
  const auto c = chains_.find(key);
  if (c == chains_.end()) return tops_.mark_of(key);
  return label_.kind == log_kind::whole || !has_other_replicas_ ? c->second.stored : c->second.safe;
}

std::vector<chain_key> topic_log::unsafe_chains(std::size_t count_max) const {
  std::vector<chain_key> keys;
  if (!has_other_replicas_) return keys;
  for (const bool is_own : {true, false})
    for (const auto& key : unsafe_) {
      const auto& c = chains_.at(key);
      if (keys.size() < count_max && c.is_own == is_own && (label_.kind != log_kind::whole || awaits_second_copy(c)))
        keys.push_back(key);
    }
  return keys;
}

std::uint64_t topic_log::unsafe_own_events() const {
  std::uint64_t events = 0;
  if (label_.kind == log_kind::whole || !has_other_replicas_) return events;
  for (const auto& key : unsafe_)
    if (const auto& c = chains_.at(key); c.is_own) events += c.top.last - c.safe;
  return events;
}

std::vector<chain_mark> topic_log::own_tops(const std::function<bool(const identity&)>& is_chosen) const {
  std::vector<chain_mark> tops;
  for (const auto& [key, c] : chains_)
    if (c.totals.events != 0 && (c.is_own || is_chosen(key.publisher))) tops.push_back({key, c.top.last});
  return tops;
}

std::vector<log_obstacle> topic_log::skippable(const topic_cursor& from, std::uint64_t events_min) const {
  std::vector<log_obstacle> ranges;
  std::uint64_t events = 0;
  bool has_dropped_some = false;
  for (const auto& [key, c] : chains_) {
    const auto watermark = from.mark_of(key), safe = std::min(safe_top(key), c.stored);
    if (safe <= watermark) continue;
    ranges.push_back({{key, watermark + 1, safe}, gap_reason::lost, c.top.stored_ms});
    events += std::min(safe - watermark, events_min + 1);
    has_dropped_some |= watermark < c.floor;
  }
  return events > events_min || has_dropped_some ? ranges : std::vector<log_obstacle>{};
}

// --- retention ---

void topic_log::set_retention(const topic_retention& retention, const std::vector<topic_retention>& others,
                              std::uint64_t reserve_bytes) {
  drop_guard_.set_retentions(others, label_.kind == log_kind::whole ? std::optional{retention} : std::nullopt);
  reserve_bytes_ = reserve_bytes;
  has_other_replicas_ = !others.empty();
  are_others_automatic_ = std::ranges::all_of(others, hanse::is_automatic);
  if (is_overdue_) trim_soon();
  if (std::exchange(retention_, retention) == retention) return;
  for (auto& [key, c] : chains_) c.is_crowded_out = false;
  have_holes_changed_ = true;
  trim_soon();
}

bool topic_log::is_automatic() const noexcept {
  return label_.kind == log_kind::whole && hanse::is_automatic(retention_);
}

void topic_log::set_reader_positions(std::vector<topic_cursor> positions, std::uint64_t tail_bytes) {
  reader_positions_ = std::move(positions);
  tail_bytes_ = tail_bytes;
  trim_soon();
}

void topic_log::suspend_expiry(bool is_suspended) {
  if (std::exchange(is_expiry_suspended_, is_suspended) && !is_suspended && is_overdue_) trim_soon();
}

void topic_log::set_clock_lead(time_ms lead_ms) {
  if (std::exchange(clock_lead_ms_, lead_ms) > lead_ms + clock_skew_max_ms) trim_soon();
}

void topic_log::note_receipt(const topic_retention& of_giver, chain_mark watermark) {
  const auto c = chains_.find(watermark.chain);
  watermark.seq = c == chains_.end() ? 0 : std::min(watermark.seq, c->second.top.last);
  if (drop_guard_.note_receipt(of_giver, watermark) && is_overdue_) trim_soon();
}

std::vector<chain_key> topic_log::owed_chains(const topic_retention& retention) const {
  std::vector<chain_key> keys;
  for (const auto& [key, c] : chains_)
    if (c.totals.events != 0 && drop_guard_.awaits(retention, {key, c.top.last})) keys.push_back(key);
  return keys;
}

void topic_log::erase_until(time_ms date_ms) {
  if (std::exchange(erased_ms_, date_ms) == date_ms) return;
  for (const auto& [key, c] : chains_) unerased_.insert(key);
  have_holes_changed_ = true;
  trim_soon();
}

entry_ptr topic_log::unless_erased(const entry_ptr& entry) const {
  if (entry->gap || erased_ms_ == 0 || entry->events.back().published_ms > erased_ms_) return entry;
  return gap_entry(entry->range, gap_erased, entry->events.back().published_ms);
}

/// Drops the first entry of a chain if its first events are erased. Returns false if no chain is ready for that.
expected<bool> topic_log::erase_an_entry() {
  for (auto key = unerased_.begin(); key != unerased_.end();) {
    const auto found = chains_.find(*key);
    if (found != chains_.end() && found->second.stored < found->second.top.last) {
      ++key; // its commit comes first
      continue;
    }
    auto seq = found == chains_.end() ? 0 : found->second.floor + 1;
    if (seq != 0)
      for (const auto& [last, h] : found->second.holes)
        if (h.first == seq) seq = last + 1;
    bool is_erased = false;
    if (seq != 0 && seq <= found->second.stored) {
      HANSE_TRY(const auto rows, keys_from(*key, seq, 1));
      HANSE_TRY(auto stored, read_entry(*key, rows.front()));
      const auto entry = stored.gap ? errc::bad_checksum : open_entry(label_.topic, std::move(stored.packed));
      is_erased = entry ? unless_erased(*entry)->gap.has_value() : rows.front().stored_ms <= erased_ms_;
    }
    if (!is_erased) {
      key = unerased_.erase(key);
      continue;
    }
    auto& c = found->second;
    HANSE_CHECK(first_of(*key, c));
    drop_first(*key, c);
    c.floor_reason = gap_erased;
    c.floor_ms = std::min(c.floor_ms, erased_ms_);
    return true;
  }
  return false;
}

/// An own event that no other replica has had does not expire, because a retention may have grown while this node was
/// away. The reserve is 0 if all other replicas keep less.
bool topic_log::awaits_second_copy(const chain& c) const {
  return reserve_bytes_ != 0 && c.is_own && c.totals.events != 0 && c.safe < c.top.last;
}

expected<bool> topic_log::may_drop(const chain_key& key, const chain& c) const {
  if (c.floor >= c.stored) return false;
  HANSE_TRY(const auto first, first_of(key, c));
  return label_.kind != log_kind::tail || first.last <= c.safe || are_others_automatic_;
}

/// Whether no reader at this node needs the first entry of a chain any more.
bool topic_log::is_spent(const chain_key& key, const entry_key& entry, time_ms now) const {
  if (!is_automatic() || reader_positions_.empty()) return false;
  if (entry.stored_ms + tail_age_ms > now && totals_.size_bytes <= tail_bytes_) return false;
  return std::ranges::all_of(reader_positions_, [&](const topic_cursor& position) {
    return position.covers(key, entry.last, entry.stored_ms + clock_skew_max_ms);
  });
}

time_ms topic_log::owed_until(const chain_key& key, const entry_key& entry) const {
  return entry.size == 0 ? 0 : drop_guard_.owed_until({key, entry.last}, entry.stored_ms + clock_lead_ms_);
}

/// Precondition: `first_of` has read that entry.
void topic_log::drop_first(const chain_key& key, chain& c) {
  const auto first = *std::exchange(c.first, std::nullopt);
  writes_.push_back({key_of(key, first), {}});
  count(key, c, first.size == 0 ? 0 : first.last - c.floor, first.size, -1);
  c.holes.erase(first.last);
  c.stored_floor = c.floor = first.last;
  c.floor_reason = label_.kind == log_kind::tail && has_other_replicas_ ? gap_reason::lost : gap_reason::expired;
  c.floor_ms = first.stored_ms;
  changed_.insert(key);
}

/// Drops an entry that is not erased. Precondition: `may_drop`.
void topic_log::give_up_first(const chain_key& key, chain& c, time_ms now) {
  if (owed_until(key, *c.first) > now) forced_drops_ += c.first->last - c.floor;
  drop_first(key, c);
  if (label_.kind == log_kind::tail) note_safe({key, 1, c.floor}); // no replica can get them from here any more
}

/// Takes a step towards forgetting the oldest chain of the publisher that has most. The next chain stays, without its
/// events, to tell readers so. Returns false if there is no such step.
expected<bool> topic_log::forget_a_chain(time_ms now) {
  const auto [oldest, count] = most_crowded(chains_);
  if (count < 3) return false;
  const auto next = std::next(oldest);
  for (const auto& c : {oldest, next}) {
    if (c->second.floor == c->second.top.last) continue;
    HANSE_TRY(const auto may, may_drop(c->first, c->second));
    if (may) give_up_first(c->first, c->second, now);
    return may;
  }
  const auto key = oldest->first;
  next->second.floor_reason = gap_forgotten;
  tops_.first_epochs[key.publisher] = next->first.epoch;
  writes_.push_back({key_of(first_epoch_row, key.publisher.wire()), encode_array(next->first.epoch)});
  changed_.insert({key, next->first});
  for (auto* keys : {&heads_, &unsafe_}) keys->erase(key);
  drop_guard_.forget_receipts(key);
  tops_.marks.erase(key);
  chains_.erase(oldest);
  return true;
}

/// Drops the entry that has to go first, or else sets the time of the next trim.
expected<unit> topic_log::drop_or_plan(time_ms now) {
  enum urgency : std::uint8_t { too_old, of_largest, of_others, owed_of_largest, owed_of_others, none };
  const bool is_full = totals_.size_bytes > retention_.size_bytes;
  const bool is_forced = is_full && totals_.size_bytes > reserve_bytes_;
  const auto by_bytes = [](const auto& publisher) { return publisher.second; };
  const auto largest = is_full ? std::ranges::max_element(publisher_bytes_, {}, by_bytes)->first : identity{};
  auto victim = chains_.end();
  std::tuple<urgency, time_ms, std::uint64_t, time_ms> best{none, 0, 0, 0};
  time_ms next_ms = UINT64_MAX;
  bool owes_of_largest = false;
  is_overdue_ = false;
  for (auto c = chains_.begin(); c != chains_.end(); ++c) {
    if (c->second.floor >= c->second.stored) continue;
    HANSE_TRY(const auto may, may_drop(c->first, c->second));
    const auto& first = *c->second.first;
    const bool is_handled = is_spent(c->first, first, now);
    const auto expiry_ms = is_handled ? now : first.stored_ms + retention_.age_ms + clock_lead_ms_;
    const auto owed_ms = owed_until(c->first, first);
    if ((!is_full || !may) && expiry_ms > now) {
      next_ms = std::min(next_ms, expiry_ms);
      continue;
    }
    // A tail that lacks a receipt is overdue, too. Only then does it ask a replica that is not its neighbour.
    const bool is_only_copy = awaits_second_copy(c->second) && first.size != 0 && first.last > c->second.safe;
    if (!may || (!is_full && !is_handled && (is_only_copy || is_expiry_suspended_))) {
      is_overdue_ = true;
      continue;
    }
    const bool is_largest = c->first.publisher == largest;
    auto rank = expiry_ms <= now ? too_old : is_largest ? of_largest : of_others;
    if (owed_ms > now) {
      rank = is_largest ? owed_of_largest : owed_of_others;
      is_overdue_ = true;
      owes_of_largest |= is_largest;
    }
    next_ms = std::min(next_ms, owed_ms > now ? owed_ms : expiry_ms);
    if (const std::tuple place{rank, first.stored_ms, first.position, first.published_ms}; place < best) {
      best = place;
      victim = c;
    }
  }
  // A publisher that floods must not push out the events of others while its own wait for their receipt.
  const auto rank = std::get<urgency>(best), last_rank = is_forced         ? owed_of_others
                                                         : owes_of_largest ? of_largest
                                                                           : of_others;
  if (rank > last_rank) {
    trim_ms_ = next_ms;
    return ok();
  }
  victim->second.is_crowded_out = rank != too_old && label_.kind == log_kind::whole;
  give_up_first(victim->first, victim->second, now);
  return ok();
}

expected<unit> topic_log::trim(time_ms now) {
  for (std::size_t drops = 0; trim_ms_ <= now && drops < drops_per_commit_max && !is_filling(); ++drops) {
    HANSE_TRY(const auto has_erased, erase_an_entry());
    if (has_erased) continue;
    if (chains_.size() > cursor_chains_max) {
      HANSE_TRY(const auto goes_on, forget_a_chain(now));
      if (goes_on) continue;
    }
    HANSE_CHECK(drop_or_plan(now));
  }
  return ok();
}

bool topic_log::has_gaps() const {
  return std::ranges::any_of(chains_, [](const auto& c) { return c.second.totals.events != c.second.top.last; });
}

std::uint64_t topic_log::bytes_of(const identity& publisher) const {
  const auto held = publisher_bytes_.find(publisher);
  return held == publisher_bytes_.end() ? 0 : held->second;
}

void topic_log::audit() const {
  if (!is_audit_due(chains_.size())) return;
  std::uint64_t size_bytes = 0;
  for (const auto& [key, c] : chains_) {
    size_bytes += c.totals.size_bytes;
    assert_that(c.floor <= c.stored_floor && (c.floor == c.stored_floor || is_filling()),
                "only a filled hole lowers a floor");
    std::uint64_t missing = 0, end = c.floor;
    for (const auto& [last, h] : c.holes) {
      assert_that(end < h.first && h.first <= last && last == h.row.last, "the holes of a chain do not overlap");
      missing += last - h.first + 1;
      end = last;
    }
    assert_that(c.floor + missing + c.totals.events == c.top.last, "a logged chain has each event or a hole for it");
    assert_that(c.stored_floor <= c.stored && c.stored <= c.top.last && c.safe <= c.top.last && c.head <= c.top.last,
                "the marks of a logged chain are in order");
    assert_that(tops_.mark_of(key) == c.top.last && heads_.contains(key) == (c.head != 0) &&
                    unsafe_.contains(key) == (c.safe < c.top.last),
                "a log's indexes have its chains");
    assert_that((c.totals.entries == 0) == (c.floor == c.top.last), "a logged chain has entries above its floor");
  }
  assert_that(size_bytes == totals_.size_bytes, "a log counts the bytes of its chains");
  const auto fills_in = [](const auto& entries) { return std::ranges::count_if(entries, &appended::fills_hole); };
  assert_that(std::cmp_equal(uncommitted_fills_, fills_in(next_) + fills_in(committing_)),
              "a log counts the holes that it is filling");
}

} // namespace hanse::internal
