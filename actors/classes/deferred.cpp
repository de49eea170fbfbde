// See deferred.hpp.
#include "hanse/actors/classes/deferred.hpp"

namespace hanse::internal {

void waiter_list::add(caf::timespan timeout, callback wake) {
  const auto place = waiters_.insert(waiters_.end(), {std::move(wake)});
  if (timeout == caf::infinite) return;
  // CAF may still run a timer that was due when it was disposed. The list is then empty for good.
  place->timer = running_engine("within").run_delayed(timeout, [weak = weak_from_this(), place] {
    const auto alive = weak.lock();
    if (!alive || alive->waiters_.empty()) return;
    auto late = std::move(place->wake);
    alive->waiters_.erase(place);
    late(reason::is_late);
  });
}

void waiter_list::wake_all(reason why) {
  for (auto& [wake, timer] : std::exchange(waiters_, {})) {
    timer.dispose();
    wake(why);
  }
}

error waiter_list::error_of(reason why) {
  if (why == reason::is_late) return {errc::timed_out, "the deferred result was not set in time"};
  return {errc::in_doubt, "the engine has ended, or has dropped the deferred result without setting it"};
}

} // namespace hanse::internal
