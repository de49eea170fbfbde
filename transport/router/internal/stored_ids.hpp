// The ids that this node gives its messages, and those that it has accepted from others, with what the disk holds of
// both. A node that restarts must neither repeat an id nor accept a message again.
//
// Invariants: an id lies within a lease that is on the disk. Neither the lease nor the replay mark is ever written
// lower, so one start with a slow clock does no harm.
#pragma once

#include "hanse/protocols/wire/replay_window.hpp"
#include "hanse/transport/router/router_scope.hpp"

namespace hanse::internal {

class stored_ids {
public:
  /// `limits` must outlive this object.
  explicit stored_ids(const capacity& limits) : limits_(limits), replays_(0, limits) {}

  expected<unit> restore(const record& r, time_us now); ///< of `clock_table`; errors: those of msgpack_reader

  /// Returns the first of `count` consecutive ids. Empty while a lease has yet to reach the disk.
  std::optional<message_id> next(time_us now, std::size_t count = 1);
  message_id last() const noexcept { return clock_.last(); }
  void raise(message_id floor, time_us now) { clock_.raise_to(floor, now); }

  replay_window& replays() noexcept { return replays_; }
  const replay_window& replays() const noexcept { return replays_; }
  time_ms copied_ms() const noexcept {
    return copied_ms_;
  } ///< when the node started with a copy of its tables; 0: never

  /// Write `change`, and then pass `value` to `lease_persisted` or `mark_persisted`.
  struct due_write {
    record change;
    message_id value = 0;
  };
  std::optional<due_write> lease_to_persist(time_us now);
  std::optional<due_write> mark_to_persist(time_ms now);
  void lease_persisted(message_id lease) { clock_.persisted(lease); }
  void mark_persisted(message_id mark) { replays_.persisted(mark); }

private:
  const capacity& limits_;
  message_clock clock_;
  replay_window replays_;
  message_id lease_ = 0, mark_ = 0; ///< the highest that were ever written
  time_ms copied_ms_ = 0;
};

} // namespace hanse::internal
