// A lone message passes the actors of a node on one thread, also if the node has threads of its own.
#include "hanse/actors/base/internal/lone_steps.hpp"
#include "hanse/actors/caf_private/internal/own_threads.hpp"

#include "actors/handles/subject.hpp"

#include <future>
#include <thread>

namespace handles_test {

TEST_CASE("an idle actor with threads of its own handles one lone message on the sender's thread, and no more") {
  caf::actor_system_config config;
  caf::actor_system system{config};
  const auto threads = std::make_shared<internal::own_threads>(system, false);
  std::mutex mutex; // guards the two below
  std::vector<std::thread::id> handled_on;
  std::promise<void> done;
  const auto actor = internal::spawn_behavior_on(threads, system, [&](caf::event_based_actor* self) -> caf::behavior {
    return {[&, self](bool is_last) {
      const std::lock_guard guard{mutex};
      handled_on.push_back(std::this_thread::get_id());
      is_last ? done.set_value() : compat::send(self, caf::actor{self}, true);
    }};
  });
  // The actor becomes idle only a moment after its last handler.
  bool was_idle = false;
  for (int tries = 0; tries < 10'000 && !was_idle; ++tries) {
    std::unique_lock guard{mutex};
    handled_on.clear();
    const auto both_handled = (done = {}).get_future();
    guard.unlock();
    std::this_thread::sleep_for(std::chrono::milliseconds{1});
    internal::tell_on_this_thread(actor, nullptr, false);
    both_handled.wait();
    was_idle = handled_on.front() == std::this_thread::get_id();
  }
  CHECK(was_idle);
  CHECK(handled_on.back() != std::this_thread::get_id());
  caf::anon_send_exit(actor, caf::exit_reason::kill);
  threads->stop();
}

} // namespace handles_test
