// The events of a topic in a sync file. Layout: domains/files/sync_file.cpp.
#include "hanse/domains/history/event_content.hpp"
#include "hanse/domains/history/internal/kept_topic.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

namespace hanse::internal {

namespace {

/// An entry, or a gap.
struct carried_entry : packed_entry {
  std::optional<gap_reason> gap = {};
};

constexpr auto carried_fields = [](auto& e, const auto& f) {
  f(e.range.chain.publisher, e.range.chain.epoch, e.range.first, e.range.last, field(e.gap, gap_forgotten),
    field(e.parcel, parcel_size_max), e.large.secret, field(e.large.content, event_content_max));
};

bytes encode_carried(const carried_entry& entry) {
  bytes wire;
  carried_fields(entry, [&wire](const auto&... fields) { wire = encode_array(fields...); });
  return wire;
}

expected<carried_entry> decode_carried(byte_view wire) {
  carried_entry entry{};
  msgpack_reader in{wire, 2 * event_content_max};
  carried_fields(entry, [&in](auto&&... fields) { read_array(in, fields...); });
  HANSE_CHECK(in.finish());
  if (entry.range.first == 0 || entry.range.first > entry.range.last)
    return error{errc::bad_value, "a range of events"};
  return entry;
}

} // namespace

expected<std::vector<bytes>> kept_topic::sync_items_after(topic_cursor& cursor,
                                                          const std::optional<topic_cursor>& until) const {
  for (const auto& [chain, top] : log_->tops().marks)
    if (until && cursor.mark_of(chain) >= until->mark_of(chain)) cursor.pass(chain, wire_number_max);
  HANSE_TRY(const auto page, log_->read(cursor, log_page_bytes_max, no_date_ms));
  std::vector<bytes> items;
  const auto add = [&](const carried_entry& entry) {
    if (!until || entry.range.first <= until->mark_of(entry.range.chain)) items.push_back(encode_carried(entry));
    cursor.pass(entry.range.chain, entry.range.last);
  };
  for (const auto& packed : page.entries) {
    HANSE_TRY(const auto entry, open_entry(context_.host.topic, packed));
    for (const auto& need : entry->needs)
      if (const auto watermark = cursor.mark_of(need.chain);
          watermark < need.seq && log_->stored_top(need.chain) < need.seq)
        add({{{need.chain, watermark + 1, need.seq}}, gap_forgotten});
    add({packed});
  }
  for (const auto& obstacle : page.obstacles)
    if (obstacle.gap) add({{obstacle.range}, obstacle.gap});
  return items;
}

expected<std::pair<std::uint64_t, std::uint64_t>>
kept_topic::take_from_file(const identity& author, std::span<const bytes> items, time_ms now) {
  if (failure_.code != errc::none) return failure_;
  if (is_paused()) return error{errc::queue_full, "the topic's archive of an earlier release is being imported"};
  context_.out.wakes = true;
  std::uint64_t taken = 0, left = 0;
  for (const auto& item : items) {
    HANSE_TRY(const auto carried, decode_carried(item));
    const auto& range = carried.range;
    const auto top = log_->tops().mark_of(range.chain);
    if (!log_->lacks_some_of(range, now)) continue;
    if (carried.gap) {
      if (range.first <= top + 1 && context_.peers.replicas.contains(author))
        append_gap(gap_entry(range, *carried.gap, now), now);
      continue;
    }
    HANSE_TRY(const auto entry, open_entry(context_.host.topic, carried));
    if (!log_->fits(*entry) ||
        (!context_.host.may_publish(range.chain.publisher) && !context_.host.may_vouch(author))) {
      left += range.last - (range.last > top ? std::max(top, range.first - 1) : range.first - 1);
      continue;
    }
    HANSE_CHECK(verify_signature(*entry, context_.host.verifier));
    HANSE_CHECK(verify_large_body(*entry));
    const auto before = log_->totals().events;
    HANSE_CHECK(log_->append(entry, now));
    taken += log_->totals().events - before;
    last_fetched_ = {author, {range.chain, range.last}};
  }
  return std::pair{taken, left};
}

void kept_topic::take_holdings(const identity& author, const topic_cursor& tops, const topic_cursor& before,
                               const topic_cursor& after) {
  absence_.reset(); // the file has brought its writer's records
  const auto theirs = context_.peers.retention_of(author);
  if (!theirs) return;
  const bool is_as_long = theirs == context_.peers.retention || log_->drop_guard().is_longest(*theirs);
  for (const auto& [chain, top] : tops.marks) {
    const bool can_fill = !log_->has_none_between(chain, before.mark_of(chain), after.mark_of(chain));
    const auto confirmed = can_fill ? before.mark_of(chain) : top;
    log_->note_receipt(*theirs, {chain, confirmed});
    if (is_as_long) log_->note_safe({chain, 1, confirmed});
  }
}

} // namespace hanse::internal
