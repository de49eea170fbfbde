// The rows of a log, and what changes them. topic_log_reading.cpp finds entries.
#include "hanse/domains/history/internal/topic_log.hpp"

#include "hanse/crypto/internal/assertions.hpp"
#include "hanse/domains/history/internal/log_rows.hpp"

namespace hanse::internal {

namespace {

constexpr std::size_t log_rows_at_once = 1024;
constexpr std::size_t drops_per_commit_max = 256;

constexpr auto log_chain_fields = [](auto& c, const auto& f) {
  f(c.floor, field(c.floor_reason, gap_reason::forgotten), c.floor_ms, c.top.last, c.top.position, c.top.stored_ms,
    c.safe, c.head, c.totals.events, c.totals.size_bytes, c.totals.entries, c.is_own);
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
  return ok();
}

expected<unit> topic_log::load_row(const key_value_write& row) {
  const auto rest = byte_view{row.key}.subspan(log_prefix_size);
  if (rest.size() <= identity::size_bytes) return errc::truncated;
  HANSE_TRY(const auto id, identity::decode_unchecked(rest.subspan(1, identity::size_bytes)));
  msgpack_reader in{*row.value};
  const auto kind = static_cast<char>(rest[0]);
  if (kind != chain_row) {
    read_array(in, (kind == sender_row ? senders_ : tops_.first_epochs)[id]);
    return in.finish();
  }
  const chain_key key{id, number_at(rest, 1 + identity::size_bytes)};
  auto& c = chains_[key];
  transfer(in, c, log_chain_fields);
  tops_.marks[key] = c.stored = c.top.last;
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
      changed_.insert(key);
    }
  writes_.push_back(write_of(label_));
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
  for (const auto& [entry, is_own] : committing_) {
    uncommitted_bytes_ -= entry->size();
    if (const auto c = chains_.find(entry->range.chain); c != chains_.end())
      c->second.stored = std::max(c->second.stored, entry->range.last);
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

expected<unit> topic_log::append(const entry_ptr& entry, time_ms now, bool is_own) {
  const auto& [key, first, last] = entry->range;
  const auto top = tops_.mark_of(key);
  if (last <= top) return ok();
  if (top == 0 && chains_.size() >= log_chains_max)
    return error{errc::table_full, "the topic has had " + std::to_string(log_chains_max) + " publishers"};
  if (!entry->gap && first > top + 1)
    HANSE_CHECK(
        append(gap_entry({key, top + 1, first - 1}, top == 0 ? gap_reason::not_kept : gap_reason::lost, now), now));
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
  if (entry.gap) totals_.lost += events;
  const auto stored_ms = std::max(c.top.stored_ms, entry.gap ? std::min(entry.gap_ms, now) : now);
  const bool is_empty = c.floor == c.top.last;
  c.top = {entry.range.last, end_, stored_ms, entry.size()};
  if (entry.gap && is_empty) {
    c.stored = c.floor = c.top.last;
    c.floor_reason = *entry.gap;
    c.floor_ms = stored_ms;
    return;
  }
  const auto parcel = entry.parcel ? entry.parcel->wire.view() : byte_view{};
  auto row = msgpack_writer::with_capacity(entry.size() + 128 + 64 * entry.needs.size());
  write_array(row, entry.gap, first, list_of(entry.needs, SIZE_MAX, chain_mark_fields), parcel,
              entry.large.content.empty() ? std::nullopt : std::optional{entry.large.secret}, entry.large.content);
  writes_.push_back({key_of(key, c.top), std::move(row).take()});
  count(key, c, entry.gap ? 0 : events, entry.size(), 1);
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
  std::vector<chain_mark> marks;
  for (const auto& key : heads_) marks.push_back({key, chains_.at(key).head});
  return marks;
}

void topic_log::note_sender(const identity& engine, std::uint64_t number) {
  senders_[engine] = number;
  writes_.push_back({key_of(sender_row, engine.wire()), encode_array(number)});
}

// --- what keepers have ---

void topic_log::note_safe(const chain_key& key, std::uint64_t seq) {
  const auto found = chains_.find(key);
  if (found == chains_.end()) return;
  auto& c = found->second;
  if (std::min(seq, c.top.last) <= c.safe) return;
  c.safe = std::min(seq, c.top.last);
  if (c.safe == c.top.last) unsafe_.erase(key);
  changed_.insert(key);
  trim_soon();
}

std::uint64_t topic_log::safe_top(const chain_key& key) const {
  const auto c = chains_.find(key);
  if (c == chains_.end()) return tops_.mark_of(key);
  return label_.kind == log_kind::whole ? c->second.stored : c->second.safe;
}

std::vector<chain_key> topic_log::unsafe_chains(std::size_t count_max) const {
  std::vector<chain_key> keys;
  if (label_.kind == log_kind::whole) return keys;
  for (const bool is_own : {true, false})
    for (const auto& key : unsafe_)
      if (keys.size() < count_max && chains_.at(key).is_own == is_own) keys.push_back(key);
  return keys;
}

std::uint64_t topic_log::unsafe_own_events() const {
  std::uint64_t events = 0;
  if (label_.kind == log_kind::whole) return events;
  for (const auto& key : unsafe_)
    if (const auto& c = chains_.at(key); c.is_own) events += c.top.last - c.safe;
  return events;
}

std::vector<log_obstacle> topic_log::skippable(const topic_cursor& from, std::uint64_t events_min) const {
  std::vector<log_obstacle> ranges;
  std::uint64_t events = 0;
  bool has_dropped_some = false;
  for (const auto& [key, c] : chains_) {
    const auto mark = from.mark_of(key), safe = std::min(safe_top(key), c.stored);
    if (safe <= mark) continue;
    ranges.push_back({{key, mark + 1, safe}, gap_reason::lost, c.top.stored_ms});
    events += std::min(safe - mark, events_min + 1);
    has_dropped_some |= mark < c.floor;
  }
  return events > events_min || has_dropped_some ? ranges : std::vector<log_obstacle>{};
}

// --- retention ---

expected<bool> topic_log::may_drop(const chain_key& key, const chain& c) const {
  if (c.floor >= c.stored) return false;
  HANSE_TRY(const auto first, first_of(key, c));
  return label_.kind != log_kind::tail || first.last <= c.safe;
}

/// Precondition: `may_drop`.
void topic_log::drop_first(const chain_key& key, chain& c) {
  const auto first = *std::exchange(c.first, std::nullopt);
  writes_.push_back({key_of(key, first), {}});
  count(key, c, first.size == 0 ? 0 : first.last - c.floor, first.size, -1);
  c.floor = first.last;
  c.floor_reason = label_.kind == log_kind::tail ? gap_reason::lost : gap_reason::expired;
  c.floor_ms = first.stored_ms;
  changed_.insert(key);
}

/// Takes a step towards forgetting the oldest chain of the publisher that has most. The next chain stays, without its
/// events, to tell readers so. Returns false if there is no such step.
expected<bool> topic_log::forget_a_chain() {
  const auto [oldest, count] = most_crowded(chains_);
  if (count < 3) return false;
  const auto next = std::next(oldest);
  for (const auto& c : {oldest, next}) {
    if (c->second.floor == c->second.top.last) continue;
    HANSE_TRY(const auto may, may_drop(c->first, c->second));
    if (may) drop_first(c->first, c->second);
    return may;
  }
  const auto key = oldest->first;
  next->second.floor_reason = gap_reason::forgotten;
  tops_.first_epochs[key.publisher] = next->first.epoch;
  writes_.push_back({key_of(first_epoch_row, key.publisher.wire()), encode_array(next->first.epoch)});
  changed_.insert({key, next->first});
  for (auto* keys : {&heads_, &unsafe_}) keys->erase(key);
  tops_.marks.erase(key);
  chains_.erase(oldest);
  return true;
}

expected<unit> topic_log::trim(const topic_retention& retention, time_ms now) {
  for (std::size_t drops = 0; trim_ms_ <= now && drops < drops_per_commit_max; ++drops) {
    if (chains_.size() > cursor_chains_max) {
      HANSE_TRY(const auto goes_on, forget_a_chain());
      if (goes_on) continue;
    }
    const bool is_full = totals_.size_bytes > retention.size_bytes;
    const auto by_bytes = [](const auto& publisher) { return publisher.second; };
    const auto largest = is_full ? std::ranges::max_element(publisher_bytes_, {}, by_bytes)->first : identity{};
    auto oldest = chains_.end(), oldest_of_largest = chains_.end();
    for (auto c = chains_.begin(); c != chains_.end(); ++c) {
      HANSE_TRY(const auto may, may_drop(c->first, c->second));
      const auto precedes = [&](const auto& other) {
        return other == chains_.end() || c->second.first->position < other->second.first->position;
      };
      if (may && precedes(oldest)) oldest = c;
      if (may && c->first.publisher == largest && precedes(oldest_of_largest)) oldest_of_largest = c;
    }
    const auto due_ms = oldest == chains_.end() ? UINT64_MAX : oldest->second.first->stored_ms + retention.age_ms;
    const auto victim = due_ms > now && oldest_of_largest != chains_.end() ? oldest_of_largest : oldest;
    if (victim != chains_.end() && (due_ms <= now || is_full))
      drop_first(victim->first, victim->second);
    else
      trim_ms_ = due_ms;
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
    assert_that(c.floor <= c.stored && c.stored <= c.top.last && c.safe <= c.top.last && c.head <= c.top.last,
                "the marks of a logged chain are in order");
    assert_that(tops_.mark_of(key) == c.top.last && heads_.contains(key) == (c.head != 0) &&
                    unsafe_.contains(key) == (c.safe < c.top.last),
                "a log's indexes have its chains");
    assert_that((c.totals.entries == 0) == (c.floor == c.top.last), "a logged chain has entries above its floor");
  }
  assert_that(size_bytes == totals_.size_bytes, "a log counts the bytes of its chains");
}

} // namespace hanse::internal
