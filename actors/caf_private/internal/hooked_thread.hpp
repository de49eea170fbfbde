// Shows a thread of a node to the caf::thread_hooks of its actor system. Programs use those to set up thread-local
// state, priorities or affinity, and a node's threads run the `inspect` functions of their types.
#pragma once

#include <caf/actor_system.hpp>
#if __has_include(<caf/thread_owner.hpp>)
#include <caf/thread_owner.hpp>
#endif

#include <memory>
#include <utility>

namespace hanse::internal {

/// Make one at the beginning of a thread. actor_system::launch_thread does not fit, because some of our threads detach
/// themselves, and may then outlive the system.
class hooked_thread {
public:
  explicit hooked_thread(caf::actor_system& system) {
    system_ = &system;
#if __has_include(<caf/thread_owner.hpp>)
    system.thread_started(caf::thread_owner::system);
#else
    system.thread_started();
#endif
  }
  ~hooked_thread() { leave(); }
  hooked_thread(const hooked_thread&) = delete;
  hooked_thread& operator=(const hooked_thread&) = delete;

  /// Tells the hooks that the calling thread ends, unless they know that. A thread calls it before it detaches itself.
  static void leave() {
    if (auto* system = std::exchange(system_, nullptr)) system->thread_terminates();
  }

private:
  static inline thread_local caf::actor_system* system_ = nullptr;
};

/// Returns a function that hooks the thread that calls it, for a socket_poller.
inline auto thread_hooks_of(caf::actor_system& system) {
  return [&system] { return std::make_shared<hooked_thread>(system); };
}

} // namespace hanse::internal
