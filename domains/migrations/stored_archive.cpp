#include "hanse/domains/migrations/stored_archive.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {

namespace {

constexpr std::uint64_t archive_version = 1;
constexpr std::uint64_t archive_loss_kind = 2;
constexpr std::size_t archive_segment_events_max = 1024, archive_chains_max = 1024;

constexpr auto archive_mark_fields = [](auto& m, const auto& f) { f(m.chain.publisher, m.chain.epoch, m.seq); };

} // namespace

expected<unit> stored_archive::read_row(byte_view key, byte_view value) {
  if (key.size() != identity::size_bytes + sizeof(std::uint64_t)) return errc::bad_value;
  std::uint64_t number = 0;
  for (const auto b : key.subspan(identity::size_bytes)) number = number << 8 | std::to_integer<std::uint64_t>(b);
  const bool is_loss = number == 0;
  msgpack_reader in{value};
  in.array_exactly(is_loss ? 3 : 6);
  if (is_loss && in.unsigned_integer() != archive_loss_kind) in.fail(errc::bad_value);
  if (in.unsigned_integer() != archive_version) in.fail(errc::bad_version);
  std::uint64_t events = 0, size_bytes = 0, lease_end_ms = 0;
  eris_capability content;
  std::vector<chain_mark> marks;
  if (!is_loss) read_values(in, events, size_bytes, lease_end_ms, field(content, decode_eris_capability));
  read_values(in, list_of(marks, archive_chains_max, archive_mark_fields));
  HANSE_CHECK(in.finish());
  if (is_loss)
    lost_ends = std::move(marks);
  else
    segments.emplace(number, content);
  return ok();
}

expected<archive_segment> decode_archive_segment(const identity& topic, const shared_bytes& wire) {
  msgpack_reader in{wire.view(), archive_segment_max};
  archive_segment s;
  in.array_exactly(4);
  if (in.unsigned_integer() != archive_version) in.fail(errc::bad_version);
  const auto named = in.blob_exactly(identity::size_bytes);
  if (in.good() && !equal(named, topic.wire())) in.fail({errc::bad_value, "a segment of another topic"});
  for (auto left = in.array(archive_segment_events_max); left > 0 && in.good(); --left)
    s.parcels.push_back(wire.slice(in.blob(parcel_size_max)));
  const auto numbers = in.array(3 * archive_segment_events_max);
  if (numbers % 3 != 0) in.fail(errc::bad_value);
  std::uint64_t events = 0;
  for (auto left = numbers / 3; left > 0 && in.good(); --left) {
    archive_run r;
    read_values(in, field(r.parcel, archive_segment_events_max - 1), field(r.first, parcel_events_max - 1),
                field(r.count, parcel_events_max));
    if (r.parcel >= s.parcels.size() || r.count == 0 || r.first + r.count > parcel_events_max) in.fail(errc::bad_value);
    events += r.count;
    s.runs.push_back(r);
  }
  if (events == 0 || events > archive_segment_events_max) in.fail(errc::bad_value);
  HANSE_CHECK(in.finish());
  return s;
}

} // namespace hanse::internal
