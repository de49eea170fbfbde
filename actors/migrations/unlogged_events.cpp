// See unlogged_events.hpp.
#include "hanse/actors/topics/unlogged_events.hpp"

#include "hanse/domains/history/event_content.hpp"
#include "hanse/domains/history/internal/kept_topic.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <ranges>

namespace hanse::internal {

expected<unit> unlogged_events::restore(const record& row, const identity& self, time_ms now) {
  const auto& [parcels, chains_in_doubt, own_chains, unread] = unlogged_tables;
  identity topic, publisher = self;
  std::uint64_t number = 0, last = 0;
  msgpack_reader key{row.key}, value{row.value};
  if (row.table == chains_in_doubt)
    read_array(key, topic, publisher, number);
  else
    read_array(key, topic, number);
  HANSE_CHECK(key.finish());
  if (row.table == unread) return restore_unread(row, topic, number, now);
  for_logs_[topic].erasures.push_back({row.table, row.key, {}});
  if (row.table == parcels) return restore_parcel(row, topic, number);
  time_ms published_ms = 0;
  read_array(value, last, published_ms);
  HANSE_CHECK(value.finish());
  const auto reason = row.table == own_chains ? gap_reason::expired : gap_reason::lost;
  if (last != 0) for_logs_[topic].gaps.push_back(gap_entry({{publisher, number}, 1, last}, reason, published_ms));
  return ok();
}

/// The body of a large event was in the blocks, so that event becomes a gap.
expected<unit> unlogged_events::restore_parcel(const record& row, const identity& topic, std::uint64_t number) {
  HANSE_TRY(auto read, read_parcel(shared_bytes{bytes{row.value}}));
  const auto parcel = std::make_shared<const event_parcel>(std::move(read));
  std::vector<chain_range> runs;
  for (const auto wire : parcel->events) {
    HANSE_TRY(const auto e, decode_event(parcel->wire.slice(wire)));
    if (e.mode == event_mode::unreliable || is_event_content(e.body.view())) continue;
    if (runs.empty() || runs.back().last + 1 != e.seq) runs.push_back({e.chain, e.seq, e.seq});
    runs.back().last = e.seq;
  }
  auto place = number * parcel_events_max;
  for (const auto& run : runs) {
    HANSE_TRY(for_logs_[topic].events[place++], open_entry(topic, run, parcel, {}));
  }
  return ok();
}

/// A row without a body only says that these events have existed.
expected<unit> unlogged_events::restore_unread(const record& row, const identity& topic, std::uint64_t number,
                                               time_ms now) {
  topic_delivery event{topic, {}, 0, 0, 0, true, {}, true};
  std::uint64_t first = 0;
  time_ms saved_ms = 0;
  bool has_body = false;
  msgpack_reader in{row.value, 2 * event_content_max};
  read_array(in, event.publisher, event.epoch, first, event.seq, event.published_ms, saved_ms, has_body,
             field(event.body, event_content_max));
  HANSE_CHECK(in.finish());
  record erasure{row.table, row.key, {}};
  if (!has_body) {
    const chain_range all{{event.publisher, event.epoch}, 1, event.seq};
    for_logs_[topic].gaps.push_back(gap_entry(all, gap_reason::expired, event.published_ms));
    for_logs_[topic].erasures.push_back(std::move(erasure));
  } else if (saved_ms + tail_age_ms <= now) {
    expired_.push_back(std::move(erasure));
  } else {
    unread_[topic][number] = {std::move(event), std::move(erasure)};
  }
  return ok();
}

std::vector<entry_ptr> unlogged_events::entries_of(const identity& topic) const {
  const auto& [events, gaps, erasures] = for_logs_.at(topic);
  std::vector entries{std::from_range, events | std::views::values};
  entries.append_range(gaps);
  return entries;
}

std::vector<topic_delivery> unlogged_events::unread_of(const identity& topic) const {
  if (!unread_.contains(topic)) return {};
  return {std::from_range, unread_.at(topic) | std::views::values | std::views::keys};
}

std::vector<record> unlogged_events::forget_entries(const identity& topic) {
  auto stored = for_logs_.extract(topic);
  return stored ? std::move(stored.mapped().erasures) : std::vector<record>{};
}

std::vector<record> unlogged_events::forget(const identity& topic) {
  auto erasures = forget_entries(topic);
  if (const auto events = unread_.extract(topic))
    erasures.append_range(events.mapped() | std::views::values | std::views::values);
  return erasures;
}

} // namespace hanse::internal
