// The durable turn that this thread runs. The layers below actors/durable know no more of turns than this.
#pragma once

#include <functional>
#include <utility>

namespace hanse {

class durable_engine;

namespace internal {

/// The engine whose turn this thread runs, or null. Hanse's handles give it what they send.
durable_engine*& current_turn() noexcept;

/// Runs an effect that cannot be undone. If this thread runs a turn, the effect waits for that turn's commit.
void run_when_committed(std::function<void()> effect);

/// Notes that this thread's turn, if it runs one, has started a task. The task must end if the turn is undone.
void note_task_of_turn();

/// Makes the calling thread run the turn of `engine`, or of none.
class turn_scope {
public:
  explicit turn_scope(durable_engine* engine) : before_(std::exchange(current_turn(), engine)) {}
  ~turn_scope() { current_turn() = before_; }
  turn_scope(const turn_scope&) = delete;
  turn_scope& operator=(const turn_scope&) = delete;

private:
  durable_engine* before_;
};

} // namespace internal
} // namespace hanse
