// The rows and segments of a topic's archive, written here as releases up to 0.5 wrote them. test/released imports real
// archives.
#include "hanse/domains/migrations/stored_archive.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"
#include "protocols/topics/event_signing.hpp"

#include <doctest/doctest.h>

namespace stored_archive_test {

using namespace hanse;
using namespace hanse::internal;
using hanse::test::fake_identity;

namespace {

const identity archived_topic = fake_identity(1);

bytes key_of(std::uint16_t number) {
  auto key = to_bytes(archived_topic.wire());
  key.resize(key.size() + 6);
  key.push_back(static_cast<std::byte>(number >> 8));
  key.push_back(static_cast<std::byte>(number));
  return key;
}

eris_capability content_of(std::uint8_t n) {
  eris_capability content;
  content.root.reference.bytes[0] = std::byte{n};
  return content;
}

bytes segment_row(const eris_capability& content, unsigned version = 1) {
  msgpack_writer out;
  out.array(6);
  write_values(out, version, 3U, 500U, std::uint64_t{1'700'000'000'000}, encode(content));
  out.array(1);
  write_array(out, fake_identity(2), 1U, 3U);
  return std::move(out).take();
}

shared_bytes segment_with(const std::vector<archive_run>& runs, unsigned version = 1) {
  msgpack_writer out;
  out.array(4);
  write_values(out, version, archived_topic, std::vector{shared_bytes{to_bytes("parcel")}});
  out.array(3 * runs.size());
  for (const auto& r : runs) write_values(out, r.parcel, r.first, r.count);
  return shared_bytes{std::move(out).take()};
}

} // namespace

TEST_CASE("stored archive: rows in any order give the segments from the oldest on, and the lost ends") {
  msgpack_writer loss;
  loss.array(3);
  write_values(loss, 2U, 1U);
  loss.array(1);
  write_array(loss, fake_identity(2), 7U, 40U);
  stored_archive archive;
  REQUIRE(archive.read_row(key_of(256), segment_row(content_of(2))));
  REQUIRE(archive.read_row(key_of(0), std::move(loss).take()));
  REQUIRE(archive.read_row(key_of(255), segment_row(content_of(1))));
  REQUIRE(archive.segments.size() == 2);
  CHECK(archive.segments.begin()->second == content_of(1));
  CHECK(archive.segments.rbegin()->second == content_of(2));
  CHECK(archive.lost_ends == std::vector<chain_mark>{{{fake_identity(2), 7}, 40}});
}

TEST_CASE("stored archive: a malformed row is refused, and changes nothing") {
  stored_archive archive;
  const auto row = segment_row(content_of(1));
  CHECK(archive.read_row(archived_topic.wire(), row).code() == errc::bad_value);
  CHECK(archive.read_row(key_of(1), segment_row(content_of(1), 2)).code() == errc::bad_version);
  CHECK_FALSE(archive.read_row(key_of(0), row));
  for (std::size_t size = 0; size < row.size(); ++size)
    CHECK_FALSE(archive.read_row(key_of(1), byte_view{row}.first(size)));
  CHECK(archive.segments.empty());
  CHECK(archive.lost_ends.empty());
}

TEST_CASE("stored archive: a segment is read only if its runs lie within its parcels") {
  const auto reads = [](const std::vector<archive_run>& runs) {
    return decode_archive_segment(archived_topic, segment_with(runs));
  };
  const std::vector<archive_run> good{{0, 0, 1}};
  REQUIRE(reads(good));
  CHECK(reads(good)->runs == good);
  CHECK(reads({}).code() == errc::bad_value);                         // no events
  CHECK(reads({{1, 0, 1}}).code() == errc::bad_value);                // a parcel that is not there
  CHECK(reads({{0, 0, 0}}).code() == errc::bad_value);                // an empty run
  CHECK(reads({{0, 1, 1024}}).code() == errc::bad_value);             // beyond the end of a parcel
  CHECK(reads({{0, 0, 1000}, {0, 0, 25}}).code() == errc::bad_value); // more than a segment has
  CHECK(decode_archive_segment(fake_identity(3), segment_with(good)).code() == errc::bad_value);
  CHECK(decode_archive_segment(archived_topic, segment_with(good, 2)).code() == errc::bad_version);
}

} // namespace stored_archive_test
