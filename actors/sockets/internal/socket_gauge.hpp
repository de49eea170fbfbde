// The gauge of a link, with the ends of its socket. Not installed.
#pragma once

#include "hanse/actors/sockets/sockets.hpp"
#include "hanse/protocols/wire/path.hpp"

#include <atomic>
#include <mutex>

namespace hanse::internal {

/// A link writes the state of its path here, and other actors read it.
class socket_gauge final : public path_gauge {
public:
  explicit socket_gauge(tcp_ends ends) : ends_(std::move(ends)) {}

  void set(const path_state& state) {
    const std::lock_guard guard{mutex_};
    state_ = state;
  }

  path_state get() const override {
    const std::lock_guard guard{mutex_};
    return state_;
  }

  const tcp_ends& ends() const noexcept { return ends_; }

  std::atomic<bool> sends_small_packets{false}; ///< the path drops large ones; see black_holes.hpp
  std::atomic<time_ms> congested_ms{0};         ///< when the link last moved data that small messages had to wait for

private:
  const tcp_ends ends_;
  mutable std::mutex mutex_;
  path_state state_;
};

} // namespace hanse::internal
