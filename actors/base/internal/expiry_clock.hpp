// Decides how far a node may trust its clock when it deletes what has expired. A wrong date must not end leases and
// retentions, and a node cannot tell a wrong date from a long time without power.
//
// So the node counts the time for which its machine has been up. While the clock is ahead of that count, things expire
// by the count. The count catches up when established peers confirm the clock, or when none has objected for a week.
#pragma once

#include "hanse/protocols/wire/envelope.hpp"
#include "hanse/protocols/wire/limit.hpp"

#include <map>
#include <mutex>
#include <optional>

namespace hanse::internal {

/// The uptime that a node without peers needs to believe a jump. Shorter: an operator has less time to set a wrong
/// clock. Longer: such a node keeps expired data for longer after it was off.
inline constexpr time_ms clock_probation_ms = 7 * time_ms{86'400'000};

/// Thread-safe.
class expiry_clock {
public:
  struct reading {
    time_ms now = 0;
    time_ms uptime_ms = 0; ///< of the machine, including its sleep; setting the clock does not move it
  };

  explicit expiry_clock(standings_ptr nodes) : nodes_(std::move(nodes)) {}

  /// Continues from the result of `take_record`. Errors: those of msgpack_reader.
  expected<unit> restore(byte_view record);

  /// Continues from a time at which the node has run, for data that has no record.
  void resume_at(time_ms then, const reading& at);

  /// Notes how far a linked peer's clock is ahead of this node's.
  void note_peer(const identity& peer, std::int64_t ahead_ms, const reading& at);
  void forget_peer(const identity& peer);

  /// Returns by how much the clock may be ahead, which is 0 if it is trusted.
  time_ms lead_ms(const reading& at);

  /// Returns the state to store, if the stored one is out of date.
  std::optional<bytes> take_record();

private:
  struct peer_clock {
    std::int64_t ahead_ms = 0; ///< as the link has measured it
    std::int64_t boot_ms = 0;  ///< the peer's time at an uptime of 0, which stays true if this node's clock jumps
  };

  void advance(const reading& at);

  standings_ptr nodes_;
  std::mutex mutex_; ///< guards the members below
  std::map<identity, peer_clock> peers_;
  time_ms counted_ms_ = 0; ///< the time that has certainly come at `uptime_ms_`; 0: the node has no past
  time_ms uptime_ms_ = 0;
  time_ms doubted_ms_ = 0;       ///< the part of the lead that is on probation
  time_ms doubted_since_ms_ = 0; ///< by the count
  time_ms lead_ms_ = 0;
  std::optional<time_ms> looked_ms_;   ///< the clock's time at which `lead_ms_` was found
  std::optional<time_ms> recorded_ms_; ///< the count in the stored record
};

} // namespace hanse::internal
