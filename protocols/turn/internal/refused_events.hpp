// The events that a durable engine's rule has refused, as ranges without bodies, so that an operator can retry them
// from a log. Anybody who may publish can cause them, so these rows take no quota, and have bounds of their own.
//
//   row_kind::index, 0xfa, topic, publisher    [number, time, [[epoch, first, last], …]]
#pragma once

#include "hanse/protocols/topics/topic_cursor.hpp"
#include "hanse/protocols/turn/internal/turn_rows.hpp"

namespace hanse::internal {

inline constexpr std::size_t refused_publishers_max = 256; ///< the events of further ones are only logged
inline constexpr std::size_t refused_ranges_max = 64;      ///< of one publisher; beyond that, the oldest one goes

/// The refused events of one publisher in one topic.
struct refused_events {
  identity topic, publisher;
  std::uint64_t number = 0; ///< by which an operator names them
  time_ms at_ms = 0;        ///< of the last refusal
  std::vector<chain_range> ranges = {};

  std::uint64_t count() const;
  bool contains(const chain_mark& event) const;
  void add(const chain_mark& event);
  void remove(const chain_mark& event);
};

// All of these can fail with the errors of the disk.

expected<std::vector<refused_events>> scan_refused_events(const turn_rows& rows);

/// The result has no ranges and no number if there is no such row.
expected<refused_events> read_refused_events(const turn_rows& rows, const identity& topic, const identity& publisher);

/// Writes to the open turn. Without ranges, it erases the row.
expected<unit> write_refused_events(turn_rows& rows, refused_events refused);

} // namespace hanse::internal
