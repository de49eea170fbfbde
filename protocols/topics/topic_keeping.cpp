#include "hanse/protocols/topics/topic_keeping.hpp"

#include "hanse/protocols/routing/internal/signed_payload.hpp"

// The record by which a member becomes a log replica is `[payload, signature]` as an advert, signed by the member. Its
// latest one for a topic counts, until it is expelled. The payload is
//
// - `["topic-keeping", 1, member, time, domain, topic, keeps, has disk, age in ms, bytes]`
// - `["topic-keeping", 2, member, time, domain, topic, keeps, has disk, age in ms, bytes, gets files]`
//
// A keeping is automatic if its age is 30 days + *n* ms and its size 2³⁰ − *n* bytes, for an odd *n* below 2²⁴. The
// statement that ends it repeats that retention, and nodes forget it after an hour to a week.
//
// The record of a log replica is `[payload, signature]` as an advert, signed by the member. Its latest one for a topic
// counts, until it is expelled. The payload is
//
// - `["topic-replica", 1, member, time, domain, topic, erased, removed, [[publisher, epoch, first, last], …], nil /
//   [keeper, …]]`
//
// `erased` and `removed` are the dates of erasures. The earliest ones of all log replicas count, and so does `removed`
// from a member with the permission `expel`. The ranges are its holes. A member that reads sync files lists the log
// replicas with which it has had a link since the last file.

namespace hanse {

namespace {

expected<unit> check_keeping(const topic_keeping& k) {
  if (!k.by || !k.domain || !k.topic)
    return error{errc::bad_value, "a log replica's record needs a member, a domain and a topic"};
  return ok();
}

constexpr auto keeping_fields = [](auto& k, const auto& f) {
  f(k.by, k.at_ms, k.domain, k.topic, k.keeps, k.has_disk, k.retention.age_ms, k.retention.size_bytes, k.gets_files);
};
constexpr internal::advert_codec keeping_codec{"topic-keeping", 1, &topic_keeping::by,
                                               [](auto& k, const auto& f) {
                                                 f(k.by, k.at_ms, k.domain, k.topic, k.keeps, k.has_disk,
                                                   k.retention.age_ms, k.retention.size_bytes);
                                               },
                                               check_keeping};
constexpr internal::advert_codec keeping_with_files_codec{"topic-keeping", 2, &topic_keeping::by, keeping_fields,
                                                          check_keeping};

expected<unit> check_replica_record(const replica_record& r) {
  if (!r.by || !r.domain || !r.topic) return error{errc::bad_value, "a record needs a member, a domain and a topic"};
  if (std::max(r.erased_ms, r.removed_ms) > r.at_ms) return error{errc::bad_value, "a record erases the future"};
  return ok();
}

constexpr auto hole_fields = [](auto& r, const auto& f) { f(r.chain.publisher, r.chain.epoch, r.first, r.last); };

void transfer_links(msgpack_writer& out, const std::optional<std::vector<identity>>& linked) {
  linked ? internal::transfer(out, *linked) : out.nil();
}

void transfer_links(msgpack_reader& in, std::optional<std::vector<identity>>& linked) {
  if (!in.nil()) internal::transfer_list(in, linked.emplace(), replica_links_max);
}

constexpr auto replica_record_fields = [](auto& r, const auto& f) {
  f(r.by, r.at_ms, r.domain, r.topic, r.erased_ms, r.removed_ms,
    internal::list_of(r.holes, replica_holes_max, hole_fields),
    [&linked = r.linked](auto& codec) { transfer_links(codec, linked); });
};
constexpr internal::advert_codec replica_record_codec{"topic-replica", 1, &replica_record::by, replica_record_fields,
                                                      check_replica_record};

constexpr std::uint64_t automatic_log_bytes = 1 << 30, automatic_offset_max = 1 << 24;

} // namespace

topic_retention automatic_retention(const identity& node) {
  std::uint64_t offset = 0;
  for (const auto b : byte_view{node.wire()}.last(3)) offset = offset << 8 | std::to_integer<unsigned>(b);
  offset |= 1; // an operator chooses round numbers
  return {automatic_log_age_ms + offset, automatic_log_bytes - offset};
}

bool is_automatic(const topic_retention& retention) noexcept {
  const auto offset = retention.age_ms - automatic_log_age_ms;
  return offset % 2 == 1 && offset < automatic_offset_max && retention.size_bytes == automatic_log_bytes - offset;
}

signed_topic_keeping sign(const topic_keeping& keeping, const key_pair& key) {
  return keeping.gets_files ? keeping_with_files_codec.sign(keeping, key) : keeping_codec.sign(keeping, key);
}

expected<signed_topic_keeping> decode_topic_keeping(byte_view wire) {
  return keeping_with_files_codec.read_unverified(wire) ? keeping_with_files_codec.decode(wire)
                                                        : keeping_codec.decode(wire);
}

expected<topic_keeping> read_unverified_keeping(byte_view wire) {
  auto with_files = keeping_with_files_codec.read_unverified(wire);
  return with_files ? with_files : keeping_codec.read_unverified(wire);
}

signed_replica_record sign(const replica_record& record, const key_pair& key) {
  return replica_record_codec.sign(record, key);
}

expected<signed_replica_record> decode_replica_record(byte_view wire) {
  return replica_record_codec.decode(wire);
}

expected<replica_record> read_unverified_replica_record(byte_view wire) {
  return replica_record_codec.read_unverified(wire);
}

} // namespace hanse
