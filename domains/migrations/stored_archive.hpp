// Reads the archive in which releases up to 0.5 kept a topic. Its segments are content of the topic's domain, and rows
// of the node's database list them. Layout: README.md.
#pragma once

#include "hanse/domains/content/eris.hpp"
#include "hanse/protocols/topics/topic_event.hpp"

#include <map>

namespace hanse::internal {

inline constexpr std::size_t archive_segment_max = 700 * 1024; ///< bytes: one parcel of the largest size, and its frame

/// What the rows of one topic say.
struct stored_archive {
  /// Takes the next row, in any order. The key begins with the topic.
  /// Errors: `bad_value`, `bad_version`, and those of msgpack_reader.
  expected<unit> read_row(byte_view key, byte_view value);

  std::map<std::uint64_t, eris_capability> segments; ///< by number; the oldest is the lowest
  std::vector<chain_mark> lost_ends; ///< the last lost event of each chain that has no later one in a segment
};

/// Consecutive events of a segment: `count` events of parcel `parcel`, starting at `first`.
struct archive_run {
  std::uint32_t parcel = 0, first = 0, count = 0;
  friend bool operator==(const archive_run&, const archive_run&) = default;
};

struct archive_segment {
  std::vector<shared_bytes> parcels;
  std::vector<archive_run> runs; ///< in the order of delivery
};

/// Decodes the structure of a segment, but not its parcels. Errors: those of msgpack_reader, `bad_version`, `bad_value`
/// (another topic, or a run out of range).
expected<archive_segment> decode_archive_segment(const identity& topic, const shared_bytes& wire);

} // namespace hanse::internal
