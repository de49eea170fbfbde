#include "hanse/lab/platforms/step_scope.hpp"

#include <algorithm>

namespace hanse::app {

void step_scope::involve(const std::string& node) {
  std::lock_guard lock{mutex_};
  involved_.insert(node);
}

std::set<std::string> step_scope::involved() const {
  std::lock_guard lock{mutex_};
  return involved_;
}

milliseconds step_scope::left() const {
  return std::max(milliseconds{1}, std::chrono::ceil<milliseconds>(deadline - steady_now()));
}

expected<unit> step_scope::pause() const {
  if (steady_now() >= deadline) return error{errc::timed_out, "the time of the step is up"};
  if (abort.wait_until(std::min(deadline, steady_now() + step_poll_interval))) return errc::cancelled;
  return ok();
}

} // namespace hanse::app
