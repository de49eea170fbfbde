// The timer of an actor around a state machine that says when it wants to be called next.
#pragma once

#include "hanse/protocols/wire/envelope.hpp"

#include <caf/disposable.hpp>

#include <chrono>
#include <optional>

namespace hanse {

/// At most one tick is under way. The timer must be a member of the actor's state.
class tick_timer {
public:
  tick_timer() = default;
  tick_timer(const tick_timer&) = delete;
  ~tick_timer() { pending_.dispose(); }

  /// Lets the actor `self` call `tick` at `next`, unless an earlier tick is under way. Replaces a later one.
  template <class Self, class F>
  void set(Self* self, std::optional<time_ms> next, time_ms now, F tick) {
    if (!next || *next >= due_) return;
    pending_.dispose();
    due_ = *next;
    pending_ = self->run_delayed(std::chrono::milliseconds{due_ > now ? due_ - now : 1}, [this, tick] {
      due_ = UINT64_MAX;
      pending_ = {};
      tick();
    });
  }

private:
  time_ms due_ = UINT64_MAX;
  caf::disposable pending_;
};

} // namespace hanse
