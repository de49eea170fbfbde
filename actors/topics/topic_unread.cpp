// What a node remembers of the events that its subscribers may not have read, in topics without a log. A subscriber
// that resumes gets these events, or a gap for them, even if no other node has them any more. See topic_shell.hpp.
#include "hanse/actors/topics/topic_logs.hpp"
#include "hanse/domains/history/event_content.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

namespace hanse {

namespace {

constexpr std::size_t unread_bytes_max = 64 << 20; ///< of saved events; further ones become gaps
constexpr std::size_t unread_chains_max = 64;      ///< of ended subscriptions in one topic; then the oldest one goes
constexpr time_ms unread_age_ms = 7ULL * 24 * 3'600'000;
constexpr time_ms unread_grace_ms = 3'600'000; ///< after a start, whose clock may be wrong, nothing expires so long

constexpr auto unread_fields = [](auto& item, const auto& f) {
  auto& range = item.range;
  f(range.chain.publisher, range.chain.epoch, range.first, range.last, item.published_ms, item.saved_ms, item.has_body,
    internal::field(item.body, event_content_max));
};

record unread_record(const identity& topic, std::uint64_t number, bytes value) {
  return {std::string{topic_unread_table}, internal::encode_array(topic, number), std::move(value)};
}

} // namespace

void topic_shell::unread::restore(const std::vector<record>& rows) {
  for (const auto& row : rows) {
    identity topic;
    std::uint64_t number = 0;
    item saved;
    msgpack_reader key{row.key}, value{row.value, 2 * event_content_max};
    internal::read_array(key, topic, number);
    internal::transfer(value, saved, unread_fields);
    if (const auto done = key.good() ? value.finish() : key.finish(); done)
      items_[topic][number] = std::move(saved);
    else
      shell_.refuse("topic_not_restored", {}, done.error());
  }
  if (!items_.empty()) expiry_ms_ = shell_.now() + unread_grace_ms;
}

void topic_shell::unread::expire() {
  const auto now = shell_.now();
  if (now < expiry_ms_) return;
  const auto passed_ms = shell_.core_->services->expiry_ms();
  std::vector<record> erased;
  for (auto& [topic, items] : items_)
    for (; !items.empty() && items.begin()->second.saved_ms + unread_age_ms <= passed_ms; items.erase(items.begin()))
      erased.push_back(unread_record(topic, items.begin()->first, {}));
  std::erase_if(items_, [](const auto& entry) { return entry.second.empty(); });
  if (!erased.empty()) shell_.write(std::move(erased));
  expiry_ms_ = items_.empty() ? UINT64_MAX : now + unread_grace_ms;
}

void topic_shell::unread::forget(const identity& topic) {
  ended_.erase(topic);
  const auto items = items_.extract(topic);
  if (!items) return;
  std::vector<record> erased;
  for (const auto& [number, saved] : items.mapped()) erased.push_back(unread_record(topic, number, {}));
  shell_.write(std::move(erased));
}

void topic_shell::unread::note_taken(subscription& s, const topic_delivery& event) {
  if (!event.is_causal || event.is_kept || event.notice) return;
  const chain_key chain{event.publisher, event.epoch};
  auto& taken = s.taken.try_emplace({event.topic, chain}, item{{chain, event.seq, event.seq}}).first->second;
  taken.range.last = event.seq;
  taken.published_ms = event.published_ms;
  if (s.taken.size() > cursor_chains_max) s.taken.erase(s.taken.begin());
}

void topic_shell::unread::note_end(const subscription& s) {
  for (const auto& [place, taken] : s.taken) {
    if (!shell_.machine().find(place.first)) continue;
    auto& chains = ended_[place.first];
    auto& known = chains.try_emplace(place.second, taken).first->second;
    const auto first = std::min(known.range.first, taken.range.first);
    if (known.range.last < taken.range.last) known = taken;
    known.range.first = first;
    if (chains.size() > unread_chains_max)
      chains.erase(std::ranges::min_element(chains, {}, [](const auto& c) { return c.second.published_ms; }));
  }
}

/// All queues of a topic end with the same events, so the longest one comes first and covers the others.
void topic_shell::unread::save() {
  std::map<std::pair<identity, chain_key>, std::uint64_t> tops;
  auto room = std::min(unread_bytes_max, shell_.queued_bytes_max() / 2);
  for (const auto& [topic, items] : items_)
    for (const auto& [number, saved] : items) {
      tops[{topic, saved.range.chain}] = saved.range.last;
      room -= std::min(room, sizeof saved + saved.body.size());
    }
  std::map<identity, std::vector<item>> added;
  const auto add = [&](const identity& topic, item next) {
    auto& top = tops[{topic, next.range.chain}];
    if (next.range.last <= top || shell_.machine().is_removed(topic)) return;
    next.range.first = std::max(next.range.first, std::exchange(top, next.range.last) + 1);
    const auto size = sizeof next + next.body.size();
    if (size > room) next = {next.range, next.published_ms};
    room -= std::min(room, size);
    auto& items = added[topic];
    if (!next.has_body && !items.empty() && !items.back().has_body && items.back().range.chain == next.range.chain) {
      next.range.first = items.back().range.first;
      items.pop_back();
    }
    items.push_back(std::move(next));
  };
  std::vector<const subscription*> resumable;
  for (const auto& [token, s] : shell_.subscriptions_)
    if (s.request.takes_notices) resumable.push_back(&s);
  std::ranges::stable_sort(resumable, std::greater{}, [](const subscription* s) { return s->events.size(); });
  for (const auto* s : resumable) {
    for (const auto& [place, taken] : s->taken) add(place.first, taken);
    for (const auto& e : s->events)
      if (e.is_causal && !e.is_kept && !e.notice)
        add(e.topic, {{{e.publisher, e.epoch}, e.seq, e.seq}, e.published_ms, 0, true, e.body});
  }
  for (const auto& [topic, chains] : ended_)
    for (const auto& [chain, taken] : chains) add(topic, taken);
  std::vector<record> rows;
  for (auto& [topic, items] : added) {
    auto& all = items_[topic];
    for (auto& next : items) {
      next.saved_ms = shell_.now();
      const auto number = all.empty() ? 0 : all.rbegin()->first + 1;
      unread_fields(std::as_const(next), [&, &topic = topic](const auto&... fields) {
        rows.push_back(unread_record(topic, number, internal::encode_array(fields...)));
      });
      all.emplace(number, std::move(next));
    }
  }
  if (!rows.empty()) shell_.write(std::move(rows));
}

std::vector<topic_shell::unread::item> topic_shell::unread::after(topic_cursor cursor) const {
  std::vector<item> items;
  const auto add = [&](item next) {
    const auto& [chain, first, last] = next.range;
    if (cursor.covers(chain, last, next.published_ms)) return;
    if (const auto mark = cursor.mark_of(chain); mark != 0 && !next.has_body) next.range.first = mark + 1;
    cursor.pass(chain, last);
    items.push_back(std::move(next));
  };
  if (const auto saved = items_.find(cursor.topic); saved != items_.end())
    for (const auto& [number, next] : saved->second) add(next);
  if (const auto ended = ended_.find(cursor.topic); ended != ended_.end())
    for (const auto& [chain, taken] : ended->second) add(taken);
  return items;
}

/// The multicast replays its events next, so this hands over only what must come before them.
void topic_shell::unread::hand_to(std::uint64_t token, subscription& s, stream& from) {
  const auto& topic = from.cursor.topic;
  const auto owed = after(from.cursor);
  if (owed.empty()) return;
  const auto stored = shell_.machine().stored_events(topic);
  std::map<chain_key, chain_range> replayed;
  for (const auto& d : std::span{stored}.last(std::min<std::size_t>(stored.size(), join_history_max))) {
    const auto& e = d.event;
    replayed.try_emplace(e.chain, chain_range{e.chain, e.seq, e.seq}).first->second.last = e.seq;
  }
  const auto is_replayed = [&replayed](const item& i) {
    const auto found = replayed.find(i.range.chain);
    return found != replayed.end() && found->second.first <= i.range.last && i.range.last <= found->second.last;
  };
  const bool needs_bodies = std::ranges::any_of(owed, [&](const item& i) { return i.has_body && !is_replayed(i); });
  for (const auto& i : owed) {
    const auto& [chain, first, last] = i.range;
    if (!needs_bodies && is_replayed(i)) continue;
    if (!i.has_body) {
      from.cursor.pass(chain, last);
      shell_.lose_logged(token, s, {topic, i.range, gap_reason::not_kept}, true);
      continue;
    }
    // `hand` tells of missing events before the first one that it meets. The rows know better where a chain begins.
    if (from.cursor.mark_of(chain) == 0) from.met.insert(chain);
    shell_.hand(token, s, {topic, chain.publisher, chain.epoch, last, i.published_ms, true, i.body});
    from.met.erase(chain);
  }
}

} // namespace hanse
