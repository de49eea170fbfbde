// Finds entries in a log. The rows are ordered by chain, so a reader's page is a merge of the chains that it lacks.
#include "hanse/domains/history/event_content.hpp"
#include "hanse/domains/history/internal/log_rows.hpp"
#include "hanse/domains/history/internal/topic_log.hpp"

#include <deque>

namespace hanse::internal {

namespace {

constexpr std::size_t keys_ahead_max = 64;
constexpr std::uint64_t events_back_max = 256;   ///< whose keys a step back reads at once
constexpr std::size_t entry_overhead_bytes = 80; ///< in a page, beside its parcel
constexpr std::size_t entry_row_size_max = event_content_max + 8 * parcel_size_max;

/// Returns when a stored entry was published. A gap has no date, and damage is reported when a reader gets there.
time_ms date_in(const identity& topic, auto stored) {
  const auto entry = stored && !stored->gap ? open_entry(topic, std::move(stored->packed)) : errc::not_found;
  return entry ? (*entry)->events.front().published_ms : no_date_ms;
}

} // namespace

/// Returns the keys of the entries that end at `seq` or later. Error: `bad_checksum` if there is none.
expected<std::vector<topic_log::entry_key>> topic_log::keys_from(const chain_key& key, std::uint64_t seq,
                                                                 std::size_t limit) const {
  auto from = key_of(entry_row, key);
  const auto at = from.size();
  append_number(from, seq);
  HANSE_TRY(const auto rows, disk_(from, key_of(entry_row, {key.publisher, key.epoch + 1}), limit, false));
  if (rows.empty()) return error{errc::bad_checksum, "a topic's log lacks a row; run `hanse node check`"};
  std::vector<entry_key> keys;
  for (const auto& [row, value] : rows)
    keys.push_back({number_at(row, at), number_at(row, at + 8), number_at(row, at + 16), number_at(row, at + 24),
                    number_at(row, at + 32)});
  return keys;
}

/// Precondition: the chain has a committed entry.
expected<topic_log::entry_key> topic_log::first_of(const chain_key& key, const chain& c) const {
  if (c.first) return *c.first;
  HANSE_TRY(const auto keys, keys_from(key, c.stored_floor + 1, 1));
  return c.first.emplace(keys.front());
}

/// A damaged entry is a gap, so that readers get it from other logs.
expected<topic_log::stored_entry> topic_log::read_entry(const chain_key& key, const entry_key& entry) const {
  const auto from = key_of(key, entry);
  auto to = from;
  to.emplace_back();
  auto rows = disk_(from, to, 1, true);
  stored_entry stored{{{key, 0, entry.last}}, gap_reason::lost, {}};
  if (rows ? rows->empty() : rows.code() == errc::bad_checksum) return stored;
  if (!rows) return rows.error();
  const shared_bytes row{*std::move(rows->front().value)};
  msgpack_reader in{row.view(), entry_row_size_max};
  byte_view parcel, body;
  std::optional<eris_key> secret;
  stored.gap.reset();
  read_array(in, field(stored.gap, gap_forgotten), stored.packed.range.first,
             list_of(stored.needs, codec_tokens_max, chain_mark_fields), field(parcel, parcel_size_max), secret,
             field(body, event_content_max));
  HANSE_CHECK(in.finish());
  stored.packed.parcel = row.slice(parcel);
  if (secret) stored.packed.large = {row.slice(body), *secret};
  return stored;
}

/// Returns the entry that has this event, committed or not, or null.
expected<entry_ptr> topic_log::entry_with(const chain_mark& event) const {
  for (const auto* uncommitted : {&next_, &committing_})
    for (const auto& [entry, is_own, fills_hole] : *uncommitted)
      if (const auto& [key, first, last] = entry->range; key == event.chain && first <= event.seq && event.seq <= last)
        return entry->gap ? nullptr : entry;
  const auto& c = chains_.at(event.chain);
  if (event.seq <= c.stored_floor || event.seq > c.stored) return entry_ptr{};
  HANSE_TRY(const auto keys, keys_from(event.chain, event.seq, 1));
  HANSE_TRY(auto stored, read_entry(event.chain, keys.front()));
  if (stored.gap || stored.packed.range.first > event.seq) return entry_ptr{};
  return open_entry(label_.topic, std::move(stored.packed));
}

/// Each event names the one before it, so the last event that both have stands for all earlier ones.
expected<std::optional<fork_proof>> topic_log::fork_with(const log_entry& entry) const {
  const auto& [key, first, last] = entry.range;
  const auto c = chains_.find(key);
  if (entry.gap || c == chains_.end() || first > c->second.top.last + 1) return std::optional<fork_proof>{};
  const auto seq = std::min(last, c->second.top.last);
  const auto place = entry.places[std::max(seq, first) - first];
  const auto claimed = seq < first ? entry.events.front().previous : entry.parcel->ids[place];
  if (seq == c->second.top.last && claimed == c->second.tip) return std::optional<fork_proof>{};
  HANSE_TRY(const auto known, entry_with({key, seq}));
  const auto known_place = known ? known->places[seq - known->range.first] : 0;
  if (!known || claimed == known->parcel->ids[known_place]) return std::optional<fork_proof>{};
  fork_proof proof{parcel_alone(*known->parcel, known_place), parcel_alone(*entry.parcel, place)};
  if (entry.parcel->ids[place] < known->parcel->ids[known_place]) std::swap(proof.first, proof.second);
  return std::optional{std::move(proof)};
}

expected<log_page> topic_log::read(const topic_cursor& from, std::size_t bytes_max, time_ms free_until_ms) const {
  struct chain_reader {
    const chain_key& key;
    const chain& of;
    std::uint64_t watermark;
    bool skips_old; ///< the cursor has no watermark in it, so its date applies
    std::deque<entry_key> keys = {};
    time_ms date_ms = 0; ///< of its next entry, once that was read
  };
  std::multimap<std::pair<std::uint64_t, time_ms>, chain_reader>
      readers; // by the position and the date of their next entry
  std::map<chain_key, log_obstacle> obstacles;
  const auto go_on = [&](chain_reader l, std::size_t keys_ahead) -> expected<unit> {
    if (l.watermark >= l.of.stored) return ok();
    l.date_ms = 0;
    if (l.watermark == l.of.stored_floor) {
      HANSE_TRY(l.keys.emplace_back(), first_of(l.key, l.of));
    } else if (l.keys.empty()) {
      HANSE_TRY(const auto keys, keys_from(l.key, l.watermark + 1, keys_ahead));
      l.keys.assign(keys.begin(), keys.end());
    }
    const std::pair place{l.keys.front().position, l.keys.front().published_ms};
    readers.emplace(place, std::move(l));
    return ok();
  };
  for (const auto& [key, c] : chains_) {
    const auto watermark = from.mark_of(key);
    if (watermark == 0 && c.top.stored_ms < from.since_ms) continue;
    if (watermark < c.stored_floor && (watermark != 0 || c.floor_ms >= from.since_ms))
      obstacles[key] = {{key, watermark + 1, c.stored_floor}, c.floor_reason, c.floor_ms};
    else
      HANSE_CHECK(go_on({key, c, std::max(watermark, c.stored_floor), watermark == 0}, 1));
  }
  const auto is_behind_obstacle = [&obstacles](const chain_mark& need) {
    const auto obstacle = obstacles.find(need.chain);
    return obstacle != obstacles.end() && need.seq >= obstacle->second.range.first;
  };
  // The position of a hole says what comes after its events, but not what comes before them. So an entry that fills a
  // hole waits while the chains that it depends on go first.
  std::vector<std::pair<chain_reader, std::vector<chain_mark>>> waiting;
  const auto reader_of = [&readers](const std::vector<chain_mark>& needs) {
    return std::ranges::find_if(readers, [&needs](const auto& other) {
      const auto is_unread = [&l = other.second](const auto& need) {
        return need.chain == l.key && need.seq > l.watermark;
      };
      return std::ranges::any_of(needs, is_unread);
    });
  };
  const auto take_chain = [&] {
    if (const auto next = waiting.empty() ? readers.begin() : reader_of(waiting.back().second); next != readers.end())
      return std::move(readers.extract(next).mapped());
    auto resumed = std::move(waiting.back().first);
    waiting.pop_back();
    return resumed;
  };
  // What a missing event depends on is unknown. So an entry that builds on one lets older entries go first, unless it
  // is read at a position from before the loss. A replica has pieced together what follows a lost event from several
  // logs. The entry that built on the lost event may have expired since, and then passes that doubt on.
  const auto hides_order = [this](const chain_mark& event, bool is_out_of_place) {
    const auto found = chains_.find(event.chain);
    if (found == chains_.end() || event.seq == 0) return false;
    const auto& c = found->second;
    const auto h = c.holes.lower_bound(event.seq);
    if (event.seq > c.stored_floor && (h == c.holes.end() || h->second.first > event.seq)) return false;
    const auto reason = event.seq <= c.stored_floor ? c.floor_reason : h->second.reason;
    const bool may_follow_loss = reason == gap_reason::lost || (reason == gap_reason::expired && has_had_losses_);
    return is_out_of_place || (label_.kind == log_kind::whole && may_follow_loss);
  };
  const auto date_of = [this](chain_reader& l) {
    if (l.date_ms == no_date_ms) l.date_ms = date_in(label_.topic, read_entry(l.key, l.keys.front()));
    return l.date_ms != no_date_ms ? l.date_ms : any_date_ms;
  };
  bool has_given_way = false;
  bool is_older_unread = false; // until it is read, its causes keep their turn; otherwise the loop may not end
  // Moves an older chain to the front. The waiting chains follow it, because its clock may be behind and it may depend
  // on them.
  const auto give_way = [&](chain_reader l, auto older) {
    const auto front = readers.begin()->first;
    auto first = readers.extract(older);
    readers.emplace_hint(readers.begin(), front, std::move(l));
    for (; !waiting.empty(); waiting.pop_back())
      readers.emplace_hint(readers.begin(), front, std::move(waiting.back().first));
    readers.emplace_hint(readers.begin(), front, std::move(first.mapped()));
    has_given_way = is_older_unread = true;
  };
  log_page page;
  for (std::size_t size = 0; !readers.empty() || !waiting.empty();) {
    auto l = take_chain();
    const auto next = l.keys.front();
    l.skips_old &= next.stored_ms < from.since_ms;
    if (!l.skips_old && free_until_ms == no_date_ms && !obstacles.empty() && next.size != 0) {
      obstacles[l.key] = {{l.key, l.watermark + 1, next.last}};
      continue;
    }
    if (!l.skips_old) {
      const bool is_large = next.size > event_body_max;
      if (!page.entries.empty() && (is_large || size + next.size > bytes_max)) return page;
      HANSE_TRY(auto stored, read_entry(l.key, next));
      const bool is_out_of_place = next.published_ms != 0 || !waiting.empty();
      const auto is_unordered = [&](const chain_mark& need) { return hides_order(need, is_out_of_place); };
      const auto is_older = [&](auto& other) { return date_of(other.second) < date_of(l); };
      if (!stored.gap && (waiting.empty() || !is_older_unread) &&
          (is_unordered({l.key, l.watermark}) || std::ranges::any_of(stored.needs, is_unordered)))
        if (const auto older = std::ranges::find_if(readers, is_older); older != readers.end()) {
          give_way(std::move(l), older);
          continue;
        }
      if ((is_out_of_place || has_given_way) && reader_of(stored.needs) != readers.end()) {
        waiting.emplace_back(std::move(l), std::move(stored.needs));
        continue;
      }
      time_ms date_ms = stored.gap ? next.stored_ms : 0;
      if (!stored.gap && !obstacles.empty() && free_until_ms != any_date_ms) {
        HANSE_TRY(const auto entry, open_entry(label_.topic, stored.packed));
        date_ms = entry->events.front().published_ms;
      }
      if (stored.gap || date_ms > free_until_ms || std::ranges::any_of(stored.needs, is_behind_obstacle)) {
        obstacles[l.key] = {{l.key, l.watermark + 1, next.last}, stored.gap, date_ms};
        continue;
      }
      size += next.size + entry_overhead_bytes;
      page.entries.push_back(std::move(stored.packed));
      if (is_large) return page;
    }
    is_older_unread = false;
    l.watermark = next.last;
    l.keys.pop_front();
    HANSE_CHECK(go_on(std::move(l), keys_ahead_max));
  }
  if (page.entries.empty())
    for (const auto& [key, obstacle] : obstacles) page.obstacles.push_back(obstacle);
  return page;
}

/// Returns the first committed entry that passes `test`, and the last event before it. All later entries must pass,
/// too. Without such an entry, the key is all zeros.
expected<std::pair<std::uint64_t, topic_log::entry_key>> topic_log::find_first(const chain_key& key, const chain& c,
                                                                               const key_test& test) const {
  entry_key found;
  if (!test(c.top)) return std::pair{c.stored, found};
  auto before = c.stored_floor;
  for (auto last = c.stored; before < last;) {
    const auto middle = before + (last - before + 1) / 2;
    HANSE_TRY(const auto keys, keys_from(key, middle, 1));
    if (test(keys.front())) {
      found = keys.front();
      last = middle - 1;
    } else {
      before = keys.front().last;
    }
  }
  return std::pair{before, found};
}

expected<std::optional<topic_cursor>> topic_log::cursor_before(std::uint64_t history, time_ms at_ms) const {
  const auto has_dropped_since = [at_ms](const auto& c) { return c.second.floor != 0 && c.second.floor_ms >= at_ms; };
  if (history != 0 && label_.kind == log_kind::tail && std::ranges::any_of(chains_, has_dropped_since))
    return std::optional<topic_cursor>{};
  if (totals_.events < history) return std::optional<topic_cursor>{};
  topic_cursor cursor{label_.topic};
  auto earlier = committed_end_; // the position of the last event before `at_ms`
  for (const auto& [key, c] : chains_) {
    HANSE_TRY(const auto later, find_first(key, c, [at_ms](const entry_key& e) { return e.stored_ms >= at_ms; }));
    const auto& [before, entry] = later;
    if (before > c.stored_floor || c.floor_ms < at_ms) cursor.pass(key, before); // or else its hole has later events
    if (entry.size != 0) earlier = std::min(earlier, entry.position - (entry.last - before));
  }
  if (history == 0) return std::optional{std::move(cursor)};
  return step_back(std::move(cursor), history, earlier);
}

/// Moves a cursor back by the latest `events` before it. A tail must have them at `position` and the positions before
/// it. Otherwise it has skipped or dropped some.
expected<std::optional<topic_cursor>> topic_log::step_back(topic_cursor at, std::uint64_t events,
                                                           std::uint64_t position) const {
  struct chain_reader {
    const chain_key& key;
    const chain& of;
    std::uint64_t low = 0; ///< `keys` has the entries from here to the cursor
    std::vector<entry_key> keys = {};
  };
  std::multimap<std::pair<time_ms, std::uint64_t>, chain_reader, std::greater<>>
      readers; // no earlier than their last entry
  const auto end = at;
  const auto begin_at_end = [&, all = events, last = position] {
    std::tie(at, events, position) = std::tie(end, all, last);
    readers.clear();
    for (const auto& [key, c] : chains_)
      readers.emplace(std::pair{c.top.stored_ms, c.top.position}, chain_reader{key, c});
  };
  begin_at_end();
  bool goes_by_dates = false;
  const bool may_lack_some = label_.kind == log_kind::tail && has_gaps();
  while (events > 0 && !readers.empty()) {
    auto node = readers.extract(readers.begin());
    auto& l = node.mapped();
    auto& watermark = at.marks[l.key];
    if (watermark <= l.of.stored_floor && may_lack_some) { // it has skipped or dropped them, and replicas have not
      if (watermark == 0) continue;
      if (node.key().first <= l.of.floor_ms) return std::optional<topic_cursor>{};
      node.key() = {l.of.floor_ms, 0};
    } else if (watermark <= l.of.stored_floor) { // another replica may have the events of a hole, so they count
      if (watermark == 0 || l.of.floor_reason != gap_reason::lost || !retains_floor(l.of, 0)) continue;
      const auto count = node.key().first <= l.of.floor_ms ? std::min(events, watermark) : 0;
      watermark -= count;
      events -= count;
      node.key() = {l.of.floor_ms, 0};
    } else if (l.keys.empty()) {
      l.low = watermark - std::min({events, events_back_max, watermark - l.of.stored_floor});
      HANSE_TRY(l.keys, keys_from(l.key, l.low + 1, watermark - l.low));
      while (l.keys.size() > 1 && l.keys[l.keys.size() - 2].last >= watermark) l.keys.pop_back();
    } else if (const auto entry = l.keys.back(); entry.size != 0) {
      if (may_lack_some && entry.position - (entry.last - watermark) != position) return std::optional<topic_cursor>{};
      // A filled entry has a date, but no time of arrival. Mixing the two could put a cause behind its effect.
      if (entry.published_ms != 0 && !may_lack_some && !std::exchange(goes_by_dates, true)) {
        begin_at_end();
        continue;
      }
      l.keys.pop_back();
      const auto count = std::min(events, watermark - (l.keys.empty() ? l.low : l.keys.back().last));
      for (auto* number : {&watermark, &events, &position}) *number -= count;
    } else {
      if (may_lack_some) return std::optional<topic_cursor>{};
      const auto h = l.of.holes.lower_bound(watermark);
      watermark = (h != l.of.holes.end() ? std::min(watermark, h->second.first) : watermark) - 1;
      l.keys.clear();
    }
    if (!l.keys.empty()) {
      const auto& entry = l.keys.back();
      const auto date_ms = goes_by_dates ? date_in(label_.topic, read_entry(l.key, entry)) : entry.published_ms;
      node.key() = {date_ms != no_date_ms ? date_ms : entry.stored_ms, entry.position};
    }
    readers.insert(std::move(node));
  }
  if (events != 0) return std::optional<topic_cursor>{};
  // A filled hole can be older than events that the log has dropped. A reader that begins there needs their gap.
  identity begun;
  for (const auto& [key, c] : chains_) {
    const auto watermark = at.mark_of(key);
    if (key.publisher == begun && watermark <= c.stored_floor) at.marks[key] = 0;
    if (watermark < end.mark_of(key)) begun = key.publisher;
  }
  return std::optional{std::move(at)};
}

} // namespace hanse::internal
