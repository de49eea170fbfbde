#include "hanse/protocols/topics/topic_ruling.hpp"

#include "hanse/protocols/routing/internal/signed_payload.hpp"

// A topic's ownership record is `[payload, signature]` as an advert, signed by the member. The payload is
//
// - `["topic-ruling", 1, member, time, domain, topic, verdict]`
//
// The verdict is 0 (created), 1 (created by name, which counts only for the advert of a topic by name) or 2 (removed).
// A node keeps one ruling for each topic: the latest of a member with the permission `expel`, or else the earliest of
// the best level.

namespace hanse {

namespace {

expected<unit> check_ruling(const topic_ruling& r) {
  if (!r.by || !r.domain || !r.topic)
    return error{errc::bad_value, "an ownership record needs a member, a domain and a topic"};
  return ok();
}

constexpr internal::advert_codec ruling_codec{"topic-ruling", 1, &topic_ruling::by,
                                              [](auto& r, const auto& f) {
                                                f(r.by, r.at_ms, r.domain, r.topic,
                                                  internal::field(r.verdict, topic_verdict::removed));
                                              },
                                              check_ruling};

} // namespace

signed_topic_ruling sign(const topic_ruling& ruling, const key_pair& key) {
  return ruling_codec.sign(ruling, key);
}

expected<signed_topic_ruling> decode_topic_ruling(byte_view wire) {
  return ruling_codec.decode(wire);
}

expected<topic_ruling> read_unverified_ruling(byte_view wire) {
  return ruling_codec.read_unverified(wire);
}

} // namespace hanse
