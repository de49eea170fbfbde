// Message ids of one node: microseconds of its clock, corrected so that they strictly increase, even across restarts.
// They also stay above the floors of other nodes' replay windows (replay_window.hpp). A durable lease is always ahead
// of the ids in use. After a restart, ids begin above it, whatever the clock says.
#pragma once

#include "hanse/protocols/wire/codec.hpp"
#include "hanse/protocols/wire/envelope.hpp"

#include <optional>

namespace hanse {

/// Microseconds since the Unix epoch, from an injected clock.
using time_us = std::uint64_t;

/// How far a lease reaches beyond the clock: one small write every 5 s at most.
inline constexpr std::uint64_t message_lease_us = 10'000'000;

/// The least that a lease reaches beyond the last id. After a restart, ids are ahead of the clock, and each further
/// restart adds this much, not a whole lease. A smaller value causes more writes in a burst of messages.
inline constexpr std::uint64_t message_reserve_us = 100'000;

/// The lease that counts after a start, given the highest one that was ever stored. A lease further ahead than any
/// correct clock would have put it stems from a time when the clock was wrong. All nodes with correct clocks would
/// refuse ids above it. In this case the result is now + clock_skew_max_ms / 2: above all ids that were sent at the
/// correct time, and acceptable to peers. The store must keep the highest lease, so that one start with a slow clock
/// does not lower it.
message_id lease_at_start(message_id durable_lease, time_us now) noexcept;

/// Makes message ids. One per node; not thread-safe; O(1), no allocation.
///
///     message_clock clock{lease_at_start(stored_lease, now)};   // 0 on a new node
///     if (auto lease = clock.lease_to_persist(now)) write(*lease), then clock.persisted(*lease);
///     auto id = clock.next(now);                                // empty only while the first write is under way
class message_clock {
public:
  /// `durable_lease`: the last lease that was written before the restart, 0 if none. All ids will be above it.
  explicit message_clock(message_id durable_lease = 0) noexcept;

  /// The next id: max(last + 1, now), but never above the durable lease; ids then fall behind the clock. Empty when
  /// even last + 1 is above the lease: call this again after `persisted`. That happens at the start, after a raise by
  /// more than the lease, and when the disk stalls while message_lease_us/2 ids are used up.
  std::optional<message_id> next(time_us now) noexcept;

  /// A peer refuses ids up to `floor`, so ids will be above min(floor, now + clock_skew_max_ms). Returns whether that
  /// covers the whole floor. If it does not because the peer's clock is ahead, ids rise again as soon as they may.
  bool raise_to(message_id floor, time_us now) noexcept;

  /// The lease to write now, if one is due: half of the last one is used up, and ids were made since it was requested,
  /// so that an idle node writes nothing. Each value is returned once.
  std::optional<message_id> lease_to_persist(time_us now) noexcept;

  /// `lease` is durable. Ids up to it may be handed out.
  void persisted(message_id lease) noexcept;

  message_id last() const noexcept { return last_; }

private:
  message_id last_;
  message_id durable_;
  message_id asked_;
  message_id floor_ahead_ = 0; ///< a peer's floor that ids could not reach yet
  bool used_ = true;           ///< since the last lease was asked for
};

} // namespace hanse
