// Sets a timer in the open turn, and tells the queue of inputs when to expect it.
#pragma once

#include "hanse/protocols/turn/internal/engine_state.hpp"
#include "hanse/protocols/turn/internal/turn_inputs.hpp"
#include "hanse/protocols/wire/message_clock.hpp"

namespace hanse::internal {

/// No function checks the name or the quota. Errors: `too_long`, those of the disk. Not thread-safe.
class turn_timers {
public:
  turn_timers(engine_state& state, turn_inputs& inputs, const time_us& now)
      : state_(state), inputs_(inputs), now_us_(now) {}

  expected<unit> set(std::string_view name, time_ms delay_ms, byte_view body) {
    return set_at(name, now() + std::min(delay_ms, wire_number_max - now()), body);
  }

  expected<unit> set_at(std::string_view name, time_ms due_ms, byte_view body) {
    HANSE_CHECK(state_.set_timer(name, due_ms, body));
    inputs_.timer_was_set(due_ms);
    return ok();
  }

  /// The timer fires before any input that waits.
  expected<unit> set_at_once(std::string_view name, byte_view body) {
    HANSE_CHECK(state_.set_timer(name, now(), body));
    inputs_.add_first(engine_state::due_row(now(), name));
    return ok();
  }

private:
  time_ms now() const noexcept { return now_us_ / 1000; }

  engine_state& state_;
  turn_inputs& inputs_;
  const time_us& now_us_;
};

} // namespace hanse::internal
