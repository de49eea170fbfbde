// Keeps an engine that ends the process of a simulation from choosing its exit status.
#pragma once

namespace hanse::app {

/// While this object lives, `exit`, `quick_exit`, `_exit` and `_Exit` fail the command, even with the status 0. Forked
/// processes are not guarded. The simulation stays in the process that the user has started, where a debugger finds it.
class exit_guard {
public:
  exit_guard();
  ~exit_guard();
  exit_guard(const exit_guard&) = delete;
  exit_guard& operator=(const exit_guard&) = delete;
};

} // namespace hanse::app
