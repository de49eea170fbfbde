// The timer of actors around machines: which ticks come.
#include "actors/two_nodes.hpp"

#include "hanse/actors/base/internal/sinks.hpp"
#include "hanse/actors/base/tick_timer.hpp"

#include <caf/action.hpp>
#include <doctest/doctest.h>

#include <map>

namespace hanse::tick_timer_test {

struct actor {
  template <class F>
  caf::disposable run_delayed(std::chrono::milliseconds delay, F f) {
    return (actions[delay.count()] = caf::make_action(std::move(f))).as_disposable();
  }
  std::map<std::int64_t, caf::action> actions; ///< by their delay
};

TEST_CASE("a timer has one tick under way, the earliest, until it is destroyed") {
  actor self;
  int ticks = 0;
  {
    tick_timer t;
    for (const time_ms next : {1000, 1500, 100}) t.set(&self, next, 0, [&ticks] { ++ticks; });
    CHECK(self.actions.size() == 2);
    CHECK(self.actions.at(1000).disposed());
    self.actions.at(100).run();
    CHECK(ticks == 1);
    t.set(&self, 200, 300, [] {}); // it is overdue
    CHECK_FALSE(self.actions.at(1).disposed());
  }
  CHECK(self.actions.at(1).disposed());
}

TEST_CASE_FIXTURE(node_fixture,
                  "an actor without a mailbox may set more ticks in one tick than CAF's clock can queue") {
  const auto n = start("");
  std::atomic<int> ticks = 0;
  caf::strong_actor_ptr sink;
  const auto set_tick = [&] { n->services().tick_later(caf::weak_actor_ptr{sink.get()}, 1); };
  sink = internal::make_sink(system, [&](caf::message&) {
    if (ticks++ == 0)
      for (int i = 0; i < 1000; ++i) set_tick();
  });
  set_tick();
  CHECK(eventually([&] { return ticks == 1001; }));
}

} // namespace hanse::tick_timer_test
