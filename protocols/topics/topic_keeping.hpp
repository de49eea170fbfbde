// What a member says about its keeping of a topic. All members learn it, so they know of a keeper that is away.
// Layout: docs/reference/topics.md.
#pragma once

#include "hanse/protocols/routing/advert.hpp"
#include "hanse/protocols/topics/topic_cursor.hpp"

namespace hanse {

struct topic_keeping {
  identity by;       ///< the node that signs
  time_ms at_ms = 0; ///< the latest statement of a member counts
  identity domain, topic;
  bool keeps = false;    ///< false: it has ended its keeping
  bool has_disk = false; ///< otherwise it loses its log when it stops, so nobody waits for it
  topic_retention retention = {};
  bool gets_files = false; ///< of news, so other keepers may stay absent for good, and readers do not wait for them
};
using signed_topic_keeping = signed_advert<topic_keeping>;

/// Precondition: key.identity() is `keeping.by`.
signed_topic_keeping sign(const topic_keeping& keeping, const key_pair& key);

/// Decodes and verifies a statement. Errors: those of decode_engine_advert.
expected<signed_topic_keeping> decode_topic_keeping(byte_view wire);

/// Reads a statement without verifying it, to find out cheaply whether it is news. Errors: those of msgpack_reader.
expected<topic_keeping> read_unverified_keeping(byte_view wire);

} // namespace hanse
