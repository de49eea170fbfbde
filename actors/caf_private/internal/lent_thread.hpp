// Lets an actor that runs on own_threads take one step on the thread that wakes it. Defined in own_threads.cpp.
#pragma once

namespace hanse::internal {

/// The first such actor that this thread wakes while the object exists handles one message at once, within `enqueue`.
/// If it has more to do, it goes on on its own threads. The thread must hold no lock that the actor may need.
class lent_thread {
public:
  lent_thread() noexcept;
  ~lent_thread();
  lent_thread(const lent_thread&) = delete;
  lent_thread& operator=(const lent_thread&) = delete;
};

} // namespace hanse::internal
