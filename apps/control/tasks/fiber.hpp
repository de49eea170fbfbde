// A stack on which a function can stop and go on later, in the same thread. The tasks of a simulation take turns
// anyway, and with a thread for each, a run spends a quarter of its time on waking them and on cold caches.
// The requests of a socket mostly wait, and there may be thousands of them.
#pragma once

#include <functional>
#include <memory>
#include <ucontext.h>

namespace hanse::app {

class fiber {
public:
  /// Stands for the stack of the calling thread.
  fiber();

  /// The first switch to this fiber calls `work`. It returns the fiber that goes on afterwards. Throws std::bad_alloc.
  explicit fiber(std::function<fiber&()> work);

  ~fiber(); ///< precondition: `work` has returned
  fiber(const fiber&) = delete;
  fiber& operator=(const fiber&) = delete;

  /// Frees the stacks that this thread keeps for later fibers, except for `kept` of them.
  static void trim_spare_stacks(std::size_t kept);

  /// Lets `next` run until some fiber switches back.
  /// Precondition: the caller runs on this fiber, outside of any `catch`.
  void switch_to(fiber& next);

private:
  static void enter() noexcept;
  void leave_for(fiber& next, void** asan_frames);
  static void arrive(void* asan_frames);

  std::function<fiber&()> work_;
  std::shared_ptr<void> stack_; ///< null for that of a thread
  ucontext_t context_{};
  const void* bottom_ = nullptr; ///< these three are for sanitizers
  std::size_t size_ = 0;
  void* tsan_fiber_ = nullptr;
};

} // namespace hanse::app
