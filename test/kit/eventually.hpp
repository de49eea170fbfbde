// Waits in real time, for tests of nodes and processes that run in other threads.
#pragma once

#include <chrono>
#include <functional>
#include <thread>

namespace hanse::test {

/// Polls until `condition` holds; false after thirty seconds.
inline bool eventually(const std::function<bool()>& condition) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds{30};
  while (!condition()) {
    if (std::chrono::steady_clock::now() > deadline) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds{5});
  }
  return true;
}

} // namespace hanse::test
