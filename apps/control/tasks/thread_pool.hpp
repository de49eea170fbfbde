// Threads for work that blocks. A thread that has finished takes the next work, and ends if none comes.
#pragma once

#include "hanse/crypto/error.hpp"

#include <condition_variable>
#include <deque>
#include <functional>
#include <list>
#include <mutex>
#include <thread>

namespace hanse::app {

/// Thread-safe. Work never waits for other work to end, so the callers must limit how much of it runs.
class thread_pool {
public:
  ~thread_pool(); ///< waits for all work

  /// Error: `table_full` if the system refuses another thread.
  expected<unit> start(std::function<void()> work);

private:
  void take_work(std::list<std::thread>::iterator own);

  std::mutex mutex_; ///< guards all members
  std::condition_variable has_work_, has_shrunk_;
  std::deque<std::function<void()>> waiting_; ///< each has a thread that is about to take it
  std::list<std::thread> threads_;
  std::thread last_ended_; ///< the next thread that ends joins it
  std::size_t idle_ = 0;
  bool is_ending_ = false;
};

} // namespace hanse::app
