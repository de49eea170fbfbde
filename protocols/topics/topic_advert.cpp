// The fields of topic adverts. routing/internal/signed_payload.hpp encodes and signs them.
#include "hanse/protocols/topics/topic_advert.hpp"

#include "hanse/protocols/routing/internal/signed_payload.hpp"
#include "hanse/protocols/wire/internal/limit_errors.hpp"

#include <algorithm>

// A topic advert is `[payload, signature]` as in other adverts. The payload is
//
// - `["topic-advert", 1, topic, version, domain, name, [tag, …], [publisher, …]]`
//
// It has at most 16 tags and 64 publishers, both strictly ascending. A tag has at most 32 bytes: one of `a-z 0-9`, then
// any of `a-z 0-9 . _ -`.

namespace hanse {

namespace {

using internal::field, internal::list_of;

expected<unit> check_fields(const topic_advert& a) {
  if (!a.topic) return error{errc::bad_value, "no topic"};
  if (!a.domain) return error{errc::bad_value, "no domain"};
  if (a.version > wire_number_max) return error{errc::bad_value, "advert version"};
  if (a.name.size() > advert_name_size_max) return internal::over_limit("name", advert_name_size_max, "bytes");
  if (!internal::is_plain_text(a.name))
    return error{errc::bad_value, "name: expected UTF-8 without control characters"};
  if (a.tags.size() > topic_tags_max) return internal::over_limit("tags", topic_tags_max);
  if (!std::ranges::all_of(a.tags, is_topic_tag))
    return error{errc::bad_value,
                 "tag: expected 1 to " + std::to_string(topic_tag_size_max) + " of a-z, 0-9, \".\", \"_\" and \"-\""};
  if (a.publishers.size() > topic_publishers_max) return internal::over_limit("publishers", topic_publishers_max);
  if (std::ranges::any_of(a.publishers, &identity::is_none)) return error{errc::bad_value, "publisher"};
  if (!internal::ascends(a.tags) || !internal::ascends(a.publishers)) return errc::not_canonical;
  return ok();
}

constexpr internal::advert_codec topic_codec{"topic-advert", 1, &topic_advert::topic,
                                             [](auto& a, const auto& f) {
                                               f(field(a.topic, identity::decode), a.version,
                                                 field(a.domain, identity::decode), field(a.name, advert_name_size_max),
                                                 list_of(a.tags, topic_tags_max, topic_tag_size_max),
                                                 list_of(a.publishers, topic_publishers_max, identity::decode));
                                             },
                                             check_fields};

} // namespace

bool is_topic_tag(std::string_view text) noexcept {
  return text.size() <= topic_tag_size_max && is_protocol_name(text);
}

expected<unit> check(const topic_advert& advert) {
  return topic_codec.check(advert);
}

signed_topic_advert sign(const topic_advert& advert, const key_pair& key) {
  return topic_codec.sign(advert, key);
}

expected<signed_topic_advert> decode_topic_advert(byte_view wire) {
  return topic_codec.decode(wire);
}

digest hash_to_sign(const topic_advert& advert) {
  return topic_codec.hash_of(topic_codec.payload_of(advert));
}

signed_topic_advert attach(const topic_advert& advert, const message_signature& signature) {
  return topic_codec.attach(advert, signature);
}

bool may_publish(const topic_advert& advert, const identity& publisher, bool by_domain) {
  if (advert.publishers.empty()) return by_domain;
  return std::ranges::binary_search(advert.publishers, publisher);
}

} // namespace hanse
