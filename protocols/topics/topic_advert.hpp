// What a topic says about itself: its domain, who may publish, and its tags. Versioned, and signed by the topic.
// Layout: topic_advert.cpp.
#pragma once

#include "hanse/protocols/routing/advert.hpp"

namespace hanse {

inline constexpr std::size_t topic_publishers_max = 64; ///< they fit advert_size_max; use a composite identity for more
inline constexpr std::size_t topic_tags_max = 16;
inline constexpr std::size_t topic_tag_size_max = 32; ///< bytes: [a-z0-9] then [a-z0-9._-]

struct topic_advert {
  identity topic;
  std::uint64_t version = 0;        ///< highest wins
  identity domain;                  ///< its members carry the topic
  std::string name;                 ///< shown to people, at most 64 bytes, never trusted
  std::vector<std::string> tags;    ///< strictly ascending; subscribers find topics by them
  std::vector<identity> publishers; ///< strictly ascending; empty: the domain's permissions decide
  friend bool operator==(const topic_advert&, const topic_advert&) = default;
};
using signed_topic_advert = signed_advert<topic_advert>;

/// Whether `text` may be a tag.
bool is_topic_tag(std::string_view text) noexcept;

/// Checks the fields before they are signed, as a decoder does.
/// Errors: `bad_value`, `not_canonical` (order), `too_long`.
expected<unit> check(const topic_advert& advert);

/// Signs. Precondition: key.identity() is the topic; `check(advert)`.
signed_topic_advert sign(const topic_advert& advert, const key_pair& key);

/// Decodes and verifies an advert strictly. Errors: those of decode_engine_advert.
expected<signed_topic_advert> decode_topic_advert(byte_view wire);

/// For a composite topic: the hash that its members sign, and the advert with their combined signature. Preconditions:
/// `check(advert)`, and the result is within advert_size_max.
digest hash_to_sign(const topic_advert& advert);
signed_topic_advert attach(const topic_advert& advert, const message_signature& signature);

/// Whether the advert lists `publisher` or, if it lists nobody, whether the domain allows it (`by_domain`).
bool may_publish(const topic_advert& advert, const identity& publisher, bool by_domain);

} // namespace hanse
