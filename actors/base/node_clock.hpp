// The time of a node: it never goes back, and it follows the system's clock when that is set or the machine has slept.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <mutex>

namespace hanse {

/// Runs at the pace of the steady clock while the system's clock is near. Otherwise it runs at half or one and a half
/// times that pace until the two are near again. It jumps ahead only if peers would soon refuse its messages, because a
/// jump makes the calls under way expire. Thread-safe.
class node_clock {
public:
  using duration = std::chrono::nanoseconds;

  /// The system's clock is read this often.
  static constexpr duration look_every = std::chrono::milliseconds{100};
  /// Peers allow for twice this difference, and a steady pace lets them measure it exactly.
  static constexpr duration near = std::chrono::seconds{60};
  /// A larger lag ends with a jump. Peers refuse a node from two minutes on.
  static constexpr duration lag_max = std::chrono::seconds{110};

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
    now_ += passed + hurry_ * passed / 2;
    if (steady_ - looked_ < look_every) return now_;
    looked_ = steady_;
    const duration wall = read_wall();
    if (wall > now_ + lag_max) now_ = wall;
    hurry_ = static_cast<std::int8_t>((wall > now_ + near) - (now_ > wall + near));
    return now_;
  }

private:
  std::mutex mutex_; ///< guards everything below
  duration now_{0};
  duration steady_ = duration::min(), looked_{0}; ///< readings of the steady clock
  std::int8_t hurry_ = 0;                         ///< 1: it is catching up; -1: it is falling back
};

} // namespace hanse
