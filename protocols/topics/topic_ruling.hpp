// What a member of a domain has decided about a topic. Anybody can make a key and sign an advert, so the advert alone
// does not say whether the topic may have a name or a tag of the domain. Layout: topic_ruling.cpp.
#pragma once

#include "hanse/protocols/routing/advert.hpp"
#include "hanse/protocols/wire/envelope.hpp"

namespace hanse {

/// The numbers are on the wire.
enum class topic_verdict : std::uint8_t {
  created = 0,         ///< the member vouches for all adverts of the topic's key
  created_by_name = 1, ///< the key is no secret, so the member vouches only for the advert of named_topic
  removed = 2,
};

/// A topic's ownership record.
struct topic_ruling {
  identity by;       ///< the node that signs
  time_ms at_ms = 0; ///< by its clock
  identity domain, topic;
  topic_verdict verdict = topic_verdict::created;
};
using signed_topic_ruling = signed_advert<topic_ruling>;

/// Precondition: key.identity() is `ruling.by`.
signed_topic_ruling sign(const topic_ruling& ruling, const key_pair& key);

/// Decodes and verifies a ruling. Errors: those of decode_engine_advert.
expected<signed_topic_ruling> decode_topic_ruling(byte_view wire);

/// Reads a ruling without verifying it, to find out cheaply whether it is news. Errors: those of msgpack_reader.
expected<topic_ruling> read_unverified_ruling(byte_view wire);

} // namespace hanse
