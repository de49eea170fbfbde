#include "hanse/control/tasks/tasks.hpp"

#include <algorithm>
#include <utility>

namespace hanse::app {

bool virtual_time::wait(const condition& done, steady_time deadline) {
  if (done()) return true;
  auto& own = *running_;
  waiters_.push_back({done, deadline, &own});
  own.switch_to(await_next());
  return done();
}

/// Runs the simulation until a task can go on, and returns its fiber. It may be the calling one.
fiber& virtual_time::await_next() {
  auto next = waiters_.end();
  const auto find_next = [&] {
    next = std::ranges::find_if(waiters_, [at = now()](const waiter& w) { return w.deadline <= at || w.done(); });
    return next != waiters_.end();
  };
  while (!find_next()) run_until(find_next, std::ranges::min_element(waiters_, {}, &waiter::deadline)->deadline);
  running_ = next->goes_on;
  waiters_.erase(next);
  return *running_;
}

task::task(std::function<void()> work) {
  auto run = [this, work = std::move(work)] {
    work();
    has_ended_ = true;
  };
  auto* time = virtual_time::current();
  if (!time) {
    thread_ = std::thread{std::move(run)};
    return;
  }
  fiber_.emplace([time, run = std::move(run)]() -> fiber& {
    run();
    return time->await_next();
  });
  time->waiters_.push_back({{}, time->now(), &*fiber_});
}

task::~task() {
  if (fiber_)
    virtual_time::current()->wait([this] { return has_ended(); });
  else
    thread_.join();
}

void run_tasks(std::size_t count, const std::function<void(std::size_t)>& work) {
  std::list<task> tasks;
  for (std::size_t i = 0; i < count; ++i) tasks.emplace_back([&work, i] { work(i); });
}

} // namespace hanse::app
