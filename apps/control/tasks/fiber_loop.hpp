// Runs many fibers in one thread, in real time. A fiber that waits lets the others run, so it holds no thread.
//
// All fibers of a loop stand still while one of them computes or blocks. So a fiber gives such work to `run_blocking`.
// It must not hold a mutex while it waits, because the next fiber that wants the mutex would block the loop for ever.
#pragma once

#include "hanse/control/tasks/tasks.hpp"
#include "hanse/control/tasks/thread_pool.hpp"
#include "hanse/text/unique_fd.hpp"

#include <set>
#include <unordered_map>

namespace hanse::app {

/// Except where a function says otherwise, only the loop's fibers may call it.
class fiber_loop {
public:
  /// Error: `io_error`.
  static expected<std::unique_ptr<fiber_loop>> create();

  /// Returns the loop of the calling fiber, or null in any other thread.
  static fiber_loop* current() noexcept;

  /// Runs `first` as a fiber in the calling thread, and returns when all fibers have ended.
  void run(std::function<void()> first);

  /// Adds a fiber. Fibers begin in the order of these calls. Error: `table_full` if there is no memory for its stack.
  expected<unit> start(std::function<void()> work);

  /// Returns a function that ends a pause of the calling fiber. Any thread may call that, also after the loop's end.
  std::function<void()> waker();

  /// Lets the other fibers run until this one is woken, or until `deadline`. It may return earlier.
  void pause(steady_time deadline = steady_time::max());

  /// Pauses until `socket` may have `events`, which is POLLIN or POLLOUT. One fiber may wait for each of the two.
  /// Error: `io_error`.
  expected<unit> pause_for(int socket, short events, steady_time deadline);

  /// Ends all pauses. Thread-safe.
  void wake_all();

  thread_pool threads; ///< for what a fiber must not do

private:
  using fiber_id = std::uint64_t;
  struct inbox;
  struct socket_waiters {
    fiber_id reader = 0, writer = 0;
  };

  fiber_loop(unique_fd poller, std::shared_ptr<inbox> woken) : poller_(std::move(poller)), inbox_(std::move(woken)) {}

  void resume(fiber_id id);
  void collect_ready();
  int poll_timeout_ms() const;

  unique_fd poller_;
  std::shared_ptr<inbox> inbox_;
  fiber* scheduler_ = nullptr;
  std::unordered_map<fiber_id, fiber> fibers_;
  std::vector<fiber_id> ready_;
  std::set<std::pair<steady_time, fiber_id>> deadlines_;
  std::unordered_map<int, socket_waiters> sockets_;
  fiber_id last_id_ = 0, running_ = 0; ///< a fiber clears `running_` when it ends
  steady_time next_trim_ = steady_time::max();
};

/// Calls `work` in a thread of the pool if the caller is a fiber of a loop, and otherwise directly.
/// Error: `table_full`.
expected<unit> run_blocking(const std::function<void()>& work);

/// A condition variable at which both threads and the fibers of loops can wait.
class task_condition {
public:
  /// Returns whether `done` has become true before `deadline`.
  bool wait(std::unique_lock<std::mutex>& lock, const std::function<bool()>& done,
            steady_time deadline = steady_time::max());

  /// Precondition: the caller holds the mutex of the waiters.
  void notify_all();

private:
  std::condition_variable threads_;
  std::vector<std::function<void()>> wakers_;
};

} // namespace hanse::app
