#include "hanse/protocols/topics/topic_keeping.hpp"

#include "hanse/protocols/routing/internal/signed_payload.hpp"

namespace hanse {

namespace {

expected<unit> check_keeping(const topic_keeping& k) {
  if (!k.by || !k.domain || !k.topic) return error{errc::bad_value, "a keeping needs a member, a domain and a topic"};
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

} // namespace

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

} // namespace hanse
