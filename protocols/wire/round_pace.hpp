// Spaces the rounds in which a node passes news on to its neighbours.
#pragma once

#include "hanse/protocols/wire/envelope.hpp"

#include <algorithm>

namespace hanse {

/// After a quiet time, news leave at once. While more keep coming, each pause is twice as long as the last, up to eight
/// times `shortest_ms`. So when a hundred members join, their news share a few messages.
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
