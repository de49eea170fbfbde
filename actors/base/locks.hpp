// A mutex whose use Clang checks at compile time (https://clang.llvm.org/docs/ThreadSafetyAnalysis.html). For other
// compilers, these are std::mutex and std::unique_lock.
#pragma once

#include <mutex>

#ifdef __clang__
#define HANSE_LOCKING(attribute) __attribute__((attribute))
#else
#define HANSE_LOCKING(attribute)
#endif

/// Only a thread that holds the mutex may use this member.
#define HANSE_GUARDED_BY(mutex) HANSE_LOCKING(guarded_by(mutex))
/// The caller of this function or lambda holds the mutex.
#define HANSE_REQUIRES(mutex) HANSE_LOCKING(requires_capability(mutex))

namespace hanse::internal {

class HANSE_LOCKING(capability("mutex")) checked_mutex {
private:
  friend class mutex_lock;
  std::mutex mutex_;
};

/// Holds a mutex until it is destroyed or unlocked. It works with std::condition_variable.
class HANSE_LOCKING(scoped_lockable) mutex_lock : public std::unique_lock<std::mutex> {
public:
  explicit mutex_lock(checked_mutex& mutex) HANSE_LOCKING(acquire_capability(mutex)) : unique_lock(mutex.mutex_) {}
  ~mutex_lock() HANSE_LOCKING(release_capability()) {} // Clang ignores the attribute of a defaulted one

  void lock() HANSE_LOCKING(acquire_capability()) { unique_lock::lock(); }
  void unlock() HANSE_LOCKING(release_capability()) { unique_lock::unlock(); }

  /// Tells Clang which mutex a lock holds that another class has passed on.
  void assume([[maybe_unused]] const checked_mutex& mutex) const HANSE_LOCKING(assert_capability(mutex)) {}
};

} // namespace hanse::internal
