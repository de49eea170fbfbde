// The time of a node: it never goes back, and it follows the system's clock when that is set or the machine has slept.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <mutex>

namespace hanse {

/// Runs at the pace of the steady clock. If the system's clock is ahead, this one jumps there, which a node cannot tell
/// from a pause. If the system's clock is far behind, this one runs at half its pace until the two are close.
/// Thread-safe.
class node_clock {
public:
  using duration = std::chrono::nanoseconds;

  /// The system's clock is read this often.
  static constexpr duration look_every = std::chrono::milliseconds{100};
  /// A smaller lag is left as it is, because the two clocks are never read at the same moment.
  static constexpr duration lag_max = std::chrono::seconds{1};
  /// Peers allow for a lead of twice as much, and a steady pace lets them measure it exactly.
  static constexpr duration lead_max = std::chrono::seconds{60};

  /// Returns the microseconds since the Unix epoch.
  std::uint64_t now_us() {
    const auto wall = [] { return std::chrono::system_clock::now().time_since_epoch(); };
    return static_cast<std::uint64_t>(now(std::chrono::steady_clock::now().time_since_epoch(), wall) /
                                      std::chrono::microseconds{1});
  }

  /// Returns the time at the reading `steady` of the steady clock. `read_wall` returns that of the system's clock.
  template <class F>
  duration now(duration steady, const F& read_wall) {
    std::lock_guard lock{mutex_};
    if (steady_ == duration::min()) {
      now_ = read_wall();
      steady_ = looked_ = steady;
    }
    const auto passed = std::max(steady - steady_, duration::zero()); // another thread may have read it later
    steady_ += passed;
    now_ += is_slow_ ? passed / 2 : passed;
    if (steady_ - looked_ < look_every) return now_;
    looked_ = steady_;
    const duration wall = read_wall();
    if (wall > now_ + lag_max) now_ = wall;
    is_slow_ = now_ > wall + lead_max;
    return now_;
  }

private:
  std::mutex mutex_; ///< guards everything below
  duration now_{0};
  duration steady_ = duration::min(), looked_{0}; ///< readings of the steady clock
  bool is_slow_ = false;
};

} // namespace hanse
