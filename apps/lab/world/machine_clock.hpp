// The monotonic clock of a simulated machine. It has its own origin, and may run fast or slow.
#pragma once

#include <atomic>
#include <cstdint>

namespace hanse::test {

/// Counts how often any simulation in this process has advanced its time, or has set up or ended a node. It stands
/// still while an actor hangs.
inline std::atomic<std::uint64_t> time_advances;

/// All times are in microseconds. `now` is the time of the simulation, and it never decreases.
class machine_clock {
public:
  explicit machine_clock(std::uint64_t origin = 0) : origin_(origin) {}

  /// Lets the clock gain so many thousandths from now on. Precondition: permille > -1000.
  void set_drift(std::int64_t permille, std::uint64_t now) {
    gained_ = gained(now);
    since_ = now;
    permille_ = permille;
  }

  /// Returns how far its drift has put the clock ahead.
  std::int64_t gained(std::uint64_t now) const {
    return gained_ + static_cast<std::int64_t>(now - since_) * permille_ / 1000;
  }

  std::uint64_t reading(std::uint64_t now) const { return origin_ + now + static_cast<std::uint64_t>(gained(now)); }

  /// Returns the time of the simulation at which the clock has reached `shown`, unless its drift changes before.
  std::uint64_t time_of(std::uint64_t shown) const {
    const auto first = reading(since_);
    if (shown <= first) return since_;
    const auto length = shown - first, rate = static_cast<std::uint64_t>(1000 + permille_);
    return since_ + length / rate * 1000 + (length % rate * 1000 + rate - 1) / rate;
  }

private:
  std::uint64_t origin_;
  std::uint64_t since_ = 0; ///< when the drift last changed
  std::int64_t gained_ = 0; ///< until then
  std::int64_t permille_ = 0;
};

} // namespace hanse::test
