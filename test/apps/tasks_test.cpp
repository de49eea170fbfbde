// Tasks in virtual time take turns in one thread.
#include "hanse/control/tasks/tasks.hpp"

#include <doctest/doctest.h>
#include <stdexcept>

namespace tasks_test {

using namespace hanse::app;

class empty_world final : public virtual_time {
public:
  steady_time now() const override { return now_; }
  void sleep(std::size_t seconds) {
    wait([] { return false; }, now_ + std::chrono::seconds{seconds});
  }

private:
  void run_until(const condition&, steady_time deadline) override { now_ = deadline; }
  steady_time now_;
};

TEST_CASE("tasks in virtual time go on in the order of their deadlines, in the thread of their creator") {
  empty_world time;
  const auto thread = std::this_thread::get_id();
  std::string order;
  for (int round = 0; round < 2; ++round) // the second has the stacks of the first
    run_tasks(3, [&](std::size_t i) {
      const auto name = std::to_string(i);
      run_tasks(2, [&](std::size_t) { time.sleep(3 - i); });
      CHECK(std::this_thread::get_id() == thread);
      order += name;
    });
  CHECK(order == "210210");
  CHECK(time.now() == steady_time{std::chrono::seconds{6}});
}

TEST_CASE("a task in virtual time waits for its own tasks while an exception passes") {
  empty_world time;
  std::string caught;
  run_tasks(2, [&](std::size_t i) {
    try {
      const task inner{[&] { time.sleep(i + 1); }};
      throw std::runtime_error{std::to_string(i)};
    } catch (const std::runtime_error& e) {
      caught += e.what();
    }
  });
  CHECK(caught == "01");
}

} // namespace tasks_test
