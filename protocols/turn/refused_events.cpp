// See internal/refused_events.hpp.
#include "hanse/protocols/turn/internal/refused_events.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {
namespace {

constexpr auto refused_range_fields = [](auto& r, const auto& f) { f(r.chain.epoch, r.first, r.last); };

constexpr auto refused_row_fields = [](auto& r, const auto& f) {
  f(r.number, r.at_ms, list_of(r.ranges, refused_ranges_max, refused_range_fields));
};

std::string refused_prefix() {
  return row_key(row_kind::index, "\xfa");
}

std::string refused_row_of(const identity& topic, const identity& publisher) {
  return refused_prefix().append(as_text(topic.wire())).append(as_text(publisher.wire()));
}

auto find_range_of(auto& ranges, const chain_mark& event) {
  return std::ranges::find_if(ranges, [&event](const chain_range& r) {
    return r.chain == event.chain && r.first <= event.seq && event.seq <= r.last;
  });
}

} // namespace

std::uint64_t refused_events::count() const {
  std::uint64_t sum = 0;
  for (const auto& r : ranges) sum += r.last - r.first + 1;
  return sum;
}

bool refused_events::contains(const chain_mark& event) const {
  return find_range_of(ranges, event) != ranges.end();
}

void refused_events::add(const chain_mark& event) {
  if (contains(event)) return;
  if (const auto before = find_range_of(ranges, {event.chain, event.seq - 1}); before != ranges.end())
    before->last = event.seq;
  else
    ranges.push_back({event.chain, event.seq, event.seq});
}

void refused_events::remove(const chain_mark& event) {
  const auto found = find_range_of(ranges, event);
  if (found == ranges.end()) return;
  const chain_range earlier{event.chain, std::exchange(found->first, event.seq + 1), event.seq - 1};
  ranges.insert(found, earlier);
  std::erase_if(ranges, [](const chain_range& r) { return r.first > r.last; });
}

expected<refused_events> read_refused_events(const turn_rows& rows, const identity& topic, const identity& publisher) {
  HANSE_TRY(const auto stored, rows.get(refused_row_of(topic, publisher)));
  refused_events refused{topic, publisher};
  if (stored.empty()) return refused;
  msgpack_reader in{stored};
  transfer(in, refused, refused_row_fields);
  HANSE_CHECK(in.finish());
  for (auto& range : refused.ranges) range.chain.publisher = publisher;
  return refused;
}

expected<std::vector<refused_events>> scan_refused_events(const turn_rows& rows) {
  HANSE_TRY(const auto stored, rows.scan(refused_prefix()));
  std::vector<refused_events> all;
  for (const auto& [row, value] : stored) {
    const auto names = as_byte_view(row).subspan(refused_prefix().size());
    HANSE_TRY(const auto topic, identity::decode_unchecked(names.first(names.size() / 2)));
    HANSE_TRY(const auto publisher, identity::decode_unchecked(names.subspan(names.size() / 2)));
    HANSE_TRY(all.emplace_back(), read_refused_events(rows, topic, publisher));
  }
  return all;
}

expected<unit> write_refused_events(turn_rows& rows, refused_events refused) {
  const auto row = refused_row_of(refused.topic, refused.publisher);
  HANSE_TRY(const auto earlier_size, rows.size_of(row));
  if (earlier_size == 0) {
    HANSE_TRY(const auto others, rows.scan(refused_prefix()));
    if (others.size() >= refused_publishers_max) return ok();
  }
  auto& ranges = refused.ranges;
  if (ranges.size() > refused_ranges_max) ranges.erase(ranges.begin(), ranges.end() - refused_ranges_max);
  auto& value = rows.turn[row] = {};
  if (!ranges.empty())
    refused_row_fields(std::as_const(refused), [&value](const auto&... fields) { value = encode_array(fields...); });
  return ok();
}

} // namespace hanse::internal
