// What a member says about its keeping of a topic, and about its log. All members learn it, so they know of a keeper
// that is away.
// Layout: topic_keeping.cpp.
#pragma once

#include "hanse/protocols/routing/advert.hpp"
#include "hanse/protocols/topics/topic_cursor.hpp"

namespace hanse {

/// The statement that a member is a log replica of a topic, or is one no more. Released names say *keeper* for it.
struct topic_keeping {
  identity by;       ///< the node that signs
  time_ms at_ms = 0; ///< the latest statement of a member counts
  identity domain, topic;
  bool keeps = false;    ///< false: it has ended its keeping
  bool has_disk = false; ///< otherwise it loses its log when it stops, so nobody waits for it
  topic_retention retention = {};
  bool gets_files = false; ///< set by release 0.6; see replica_record::linked
};
using signed_topic_keeping = signed_advert<topic_keeping>;

/// How long a node holds an event for a durable subscriber that does not handle it.
inline constexpr time_ms automatic_log_age_ms = 30ULL * 24 * 3'600'000;

/// Returns the retention with which a node keeps a topic only for its own durable subscribers: about 30 days and 1 GiB.
///
/// Such a log drops what its subscribers have handled, so its receipt must not stand for another one's. Therefore each
/// node has a slightly different retention, with as many more milliseconds as fewer bytes. None of them includes
/// another, and so a log owes its events to every such replica (retention_guard.hpp).
topic_retention automatic_retention(const identity& node);
bool is_automatic(const topic_retention& retention) noexcept;

/// A node forgets that an automatic keeping has ended when all members have shown that they know, but not before
/// `ended_keeping_min_ms`, and at the latest after `ended_keeping_max_ms`.
inline constexpr time_ms ended_keeping_min_ms = 3'600'000, ended_keeping_max_ms = 7ULL * 24 * 3'600'000;

/// Precondition: key.identity() is `keeping.by`.
signed_topic_keeping sign(const topic_keeping& keeping, const key_pair& key);

/// Decodes and verifies a statement. Errors: those of decode_engine_advert.
expected<signed_topic_keeping> decode_topic_keeping(byte_view wire);

/// Reads a statement without verifying it, to find out cheaply whether it is news. Errors: those of msgpack_reader.
expected<topic_keeping> read_unverified_keeping(byte_view wire);

inline constexpr std::size_t replica_holes_max = 40, replica_links_max = 32; ///< so that a record fits into an advert

/// What a member says about the events of a topic. A member that has nothing to say has no record.
struct replica_record {
  identity by;       ///< the node that signs
  time_ms at_ms = 0; ///< the latest record of a member counts
  identity domain, topic;
  time_ms erased_ms = 0;               ///< nodes of release 0.10 erase events until then, if all replicas say so
  time_ms removed_ms = 0;              ///< the topic was erased then, and was created again
  std::vector<chain_range> holes = {}; ///< that its retention covers, and that no log within its reach could fill
  /// Set if it reads sync files. It has had a link with these keepers since the last file, and the others may stay
  /// absent for good.
  std::optional<std::vector<identity>> linked = {};
  friend bool operator==(const replica_record&, const replica_record&) = default;
};
using signed_replica_record = signed_advert<replica_record>;

/// These are like the functions for a keeping.
signed_replica_record sign(const replica_record& record, const key_pair& key);
expected<signed_replica_record> decode_replica_record(byte_view wire);
expected<replica_record> read_unverified_replica_record(byte_view wire);

/// How many of the other members know of no keeper that this node lacks.
enum class keeper_agreement : std::uint8_t { none, some, all };

} // namespace hanse
