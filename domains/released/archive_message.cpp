// Codec for the messages and segments of topic archives. Layout: docs/reference/topics.md.
#include "hanse/domains/released/topic_archive.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>
#include <numeric>

namespace hanse {

namespace {

constexpr std::uint64_t segment_version = 1;

constexpr auto archive_entry_fields = [](auto& e, const auto& f) {
  f(internal::field(e.events, archive_segment_events_max), internal::field(e.content, decode_eris_capability));
};

constexpr auto lost_mark_fields = [](auto& m, const auto& f) { f(m.chain.publisher, m.chain.epoch, m.seq); };

constexpr auto archive_message_fields = overloaded{
    [](is<archive_ask> auto& m, const auto& f) { f(internal::field(m.count, topic_history_max)); },
    [](is<archive_answer> auto& m, const auto& f) {
      f(internal::list_of(m.entries, archive_segments_max, archive_entry_fields),
        internal::field(m.tail_events, archive_segment_events_max), internal::field(m.tail, archive_segment_max));
    },
    [](is<archive_loss> auto& m, const auto& f) {
      f(internal::list_of(m.last, archive_lost_chains_max, lost_mark_fields));
    },
};

constexpr auto check_archive_message = overloaded{
    [](const archive_ask&) { return errc::none; },
    [](const archive_loss&) { return errc::none; },
    [](const archive_answer& m) {
      const bool is_good = std::ranges::count(m.entries, 0U, &archive_entry::events) == 0;
      return is_good && m.tail.empty() == (m.tail_events == 0) ? errc::none : errc::bad_value;
    },
};

} // namespace

bytes encode_archive_segment(const identity& topic, const archive_segment& segment) {
  msgpack_writer out;
  out.array(4);
  internal::write_values(out, segment_version, topic, segment.parcels);
  out.array(3 * segment.runs.size());
  for (const auto& r : segment.runs) internal::write_values(out, r.parcel, r.first, r.count);
  return std::move(out).take();
}

expected<archive_segment> decode_archive_segment(const identity& topic, const shared_bytes& wire) {
  msgpack_reader in{wire.view(), archive_segment_max};
  archive_segment s;
  in.array_exactly(4);
  if (in.unsigned_integer() != segment_version) in.fail(errc::bad_version);
  const auto named = in.blob_exactly(identity::size_bytes);
  if (in.good() && !equal(named, topic.wire())) in.fail({errc::bad_value, "a segment of another topic"});
  for (auto left = in.array(archive_segment_events_max); left > 0 && in.good(); --left)
    s.parcels.push_back(wire.slice(in.blob(parcel_size_max)));
  const auto numbers = in.array(3 * archive_segment_events_max);
  if (numbers % 3 != 0) in.fail(errc::bad_value);
  std::uint64_t events = 0;
  for (auto left = numbers / 3; left > 0 && in.good(); --left) {
    archive_run r;
    internal::read_values(in, internal::field(r.parcel, archive_segment_events_max - 1),
                          internal::field(r.first, parcel_events_max - 1), internal::field(r.count, parcel_events_max));
    if (r.parcel >= s.parcels.size() || r.count == 0 || r.first + r.count > parcel_events_max) in.fail(errc::bad_value);
    events += r.count;
    s.runs.push_back(r);
  }
  if (events == 0 || events > archive_segment_events_max) in.fail(errc::bad_value);
  HANSE_CHECK(in.finish());
  return s;
}

std::uint64_t archive_answer::events() const noexcept {
  return std::accumulate(entries.begin(), entries.end(), std::uint64_t{tail_events},
                         [](std::uint64_t sum, const archive_entry& e) { return sum + e.events; });
}

bytes encode(const archive_message& message) {
  return internal::encode_message(message, {}, archive_message_fields);
}

expected<archive_message> decode_archive_message(byte_view wire) {
  return internal::decode_message<archive_message>(wire, {}, archive_message_fields, check_archive_message);
}

} // namespace hanse
