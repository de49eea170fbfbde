// Spaces the rounds in which a node passes news on to its neighbours.
#pragma once

#include "hanse/protocols/wire/envelope.hpp"

#include <algorithm>

namespace hanse {

/// Spaces out rounds of updates, so that many updates share a few messages. The first round after a quiet time leaves
/// at once. While updates keep coming, the pause between rounds doubles, up to eight times `shortest_ms`.
class round_pace {
public:
  explicit round_pace(time_ms shortest_ms, time_ms first = 0) : shortest_ms_(shortest_ms), next_(first) {}

  /// The earliest time for the next round.
  time_ms next() const noexcept { return next_; }

  void note_round(time_ms now) noexcept {
    const bool follows_at_once = now < next_ + shortest_ms_;
    pause_ms_ = follows_at_once ? std::clamp(2 * pause_ms_, shortest_ms_, 8 * shortest_ms_) : shortest_ms_;
    next_ = now + pause_ms_;
  }

private:
  time_ms shortest_ms_, pause_ms_ = 0, next_;
};

} // namespace hanse
