// The time of day.
#pragma once

#include <chrono>
#include <cstdint>

namespace hanse::app {

/// Milliseconds since 1970: the version of what a command signs, and the time for checks of expiry.
inline std::uint64_t wall_clock_ms() {
  const auto since = std::chrono::system_clock::now().time_since_epoch();
  return static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(since).count());
}

} // namespace hanse::app
