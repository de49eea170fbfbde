// Time and threads for code that also runs in a simulation: the steps of scenarios and the commands of a node.
#pragma once

#include "hanse/control/tasks/fiber.hpp"

#include <atomic>
#include <chrono>
#include <functional>
#include <list>
#include <mutex>
#include <optional>
#include <thread>

namespace hanse::app {

using steady_time = std::chrono::steady_clock::time_point;

/// Replaces the clock of the thread that creates it, and of the tasks that this thread starts. Only one of them runs at
/// a time, until it waits. Time passes when all of them wait. So their order is the same in every run.
class virtual_time {
public:
  using condition = std::function<bool()>;

  virtual_time() { current_ = this; }
  virtual ~virtual_time() { current_ = nullptr; }

  /// Returns the virtual time of this thread, or null if it uses real time.
  static virtual_time* current() noexcept { return current_; }

  virtual steady_time now() const = 0;

  /// Lets other tasks and the simulation run until `done` returns true. Returns false at `deadline`.
  bool wait(const condition& done, steady_time deadline = steady_time::max());

private:
  friend class task;
  struct waiter {
    condition done;
    steady_time deadline;
    fiber* goes_on;
  };

  /// Runs the simulation until `done` returns true, or until `deadline`.
  virtual void run_until(const condition& done, steady_time deadline) = 0;

  fiber& await_next();

  static inline thread_local virtual_time* current_ = nullptr;
  std::list<waiter> waiters_;
  fiber creator_;
  fiber* running_ = &creator_;
};

/// Returns the time of this thread, which may be virtual.
inline steady_time steady_now() {
  return virtual_time::current() ? virtual_time::current()->now() : std::chrono::steady_clock::now();
}

/// Waits in the time of this thread.
inline void sleep_for(std::chrono::milliseconds pause) {
  if (auto* time = virtual_time::current())
    time->wait([] { return false; }, time->now() + pause);
  else
    std::this_thread::sleep_for(pause);
}

/// Works beside its creator: as a thread, or in virtual time as a fiber. The destructor waits for its end.
class task {
public:
  explicit task(std::function<void()> work);
  ~task();
  bool has_ended() const noexcept { return has_ended_; }

private:
  std::atomic<bool> has_ended_ = false;
  std::thread thread_;
  std::optional<fiber> fiber_;
};

/// Calls `work` with 0 to `count` - 1, each in a task, and waits for all of them.
void run_tasks(std::size_t count, const std::function<void(std::size_t)>& work);

/// A mutex that a task may hold while it waits. In virtual time, a std::mutex would block all tasks for ever.
class task_mutex {
public:
  void lock() {
    if (auto* time = virtual_time::current()) time->wait([this] { return !is_locked_; });
    mutex_.lock();
    is_locked_ = true;
  }
  void unlock() {
    is_locked_ = false;
    mutex_.unlock();
  }

private:
  std::mutex mutex_;
  bool is_locked_ = false;
};

} // namespace hanse::app
