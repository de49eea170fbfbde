// Whatever a plain stream can carry arrives, in about the same time and bytes. Timers go on after a sleep.
#include "actors/services/transfers.hpp"
#include "kit/seeds.hpp"

#include <doctest/doctest.h>

namespace slow_links_test {
namespace {

using namespace transfers;
using hanse::test::world;

void check_transfer(kind what, const hanse::sim_path& path, std::uint64_t size, std::uint64_t count = 1) {
  INFO("kind ", static_cast<int>(what), ", ", count, " of ", size, " bytes at ", path.bytes_per_second, " B/s");
  const auto seen = transfer{what, path, size, count}.run();
  CHECK(seen.has_arrived);
  CHECK(seen.speed >= 0.7);
  CHECK(seen.wire <= 1.3);
}

using news_actor = caf::typed_actor<caf::result<void>(std::string)>;

struct alarm_clock {
  alarm_clock(sink_actor::pointer, hanse::durable_context context, bool* has_rung)
      : context(std::move(context)), has_rung(has_rung) {}
  sink_actor::behavior_type make_behavior() {
    return {[this](const std::string&) { *has_rung = true; },
            [this](std::uint64_t minutes) {
              context.set_timer("alarm", std::chrono::minutes(minutes), std::string{"ring"});
              return std::string{};
            }};
  }
  hanse::durable_context context;
  bool* has_rung;
};

} // namespace

TEST_CASE("a message that takes far longer than its ttl arrives once over a link of 64 kbit/s") {
  for (const auto what : {kind::reliable, kind::durable, kind::call, kind::answer})
    check_transfer(what, path_of(64, 40), 900'000);
}

TEST_CASE("a backlog arrives once over a link of 384 kbit/s") {
  for (const auto what : {kind::reliable, kind::durable}) check_transfer(what, path_of(384, 40), 65'536, 100);
  check_transfer(kind::tells, path_of(384, 40), 65'536, 150);
  check_transfer(kind::durable, path_of(384, 40), 1024, 2000);
}

TEST_CASE("large calls, large answers and content arrive once over a link of 384 kbit/s") {
  for (const auto what : {kind::call, kind::answer}) check_transfer(what, path_of(384, 40), 3 << 20);
  for (const auto what : {kind::put, kind::get}) check_transfer(what, path_of(384, 40), 1 << 20);
}

TEST_CASE("small reliable and durable messages fill a long path") {
  for (const auto what : {kind::reliable, kind::durable}) check_transfer(what, path_of(24'000, 300), 1024, 6000);
}

TEST_CASE("a large reliable call to a node that has become silent fails after its usual ttl") {
  std::uint64_t taken = 0;
  world w{hanse::test::seed(), path_of(64, 40)};
  w.start("a");
  const auto host = [&](hanse::node& n) {
    REQUIRE(n.spawn_engine<sink_actor, sink<hanse::engine_context>>({.key = w.key("sink")}, &taken));
  };
  w.start("b", host);
  w.run_for(5000);
  w.crash("b");
  w.run_for(1000);
  const auto began = w.now_ms();
  const auto handle = w["a"].remote<sink_actor>(w.key("sink").identity(), {.reliable = true});
  const auto outcome = w.ask<void>(handle, std::string(400'000, 'x'));
  REQUIRE_FALSE(outcome);
  CHECK(hanse::to_hanse(outcome.error()).code == hanse::errc::timed_out);
  CHECK(w.now_ms() - began <= hanse::ttl_default_ms + 1000);
  w.restart("b"); // the caller was told that the call is not handled, and its raised ttl has not passed
  w.run_for(100'000);
  CHECK(taken == 0);
}

TEST_CASE("the first event of a publisher arrives at once after the machine has slept") {
  bool has_heard = false;
  world w{hanse::test::seed()};
  w.start("a");
  w.start("b");
  const auto at_a = w["a"].create_domain("lab");
  REQUIRE(at_a);
  const auto at_b = w["b"].join(at_a->ticket());
  REQUIRE(at_b);
  const auto reading = at_b->topic<news_actor>("news").subscribe([&](const std::string&) { has_heard = true; });
  REQUIRE(reading);
  w.run_for(3000);
  w.sleep(8 * 3'600'000);
  w.run_for(3000);
  REQUIRE(at_a->topic<news_actor>("news").publish(std::string{"awake"}));
  CHECK(w.run_until([&] { return has_heard; }, 20'000));
}

TEST_CASE("a durable timer that became due during a sleep fires within a heartbeat") {
  bool has_rung = false;
  world w{hanse::test::seed()};
  w.start("a");
  w.start("b");
  REQUIRE(w["a"].spawn_engine<sink_actor, alarm_clock>({.key = w.key("alarm")}, &has_rung));
  REQUIRE(w.ask<std::string>(w["b"].remote<sink_actor>(w.key("alarm").identity()), std::uint64_t{30}));
  w.run_for(2000);
  w.sleep(3'600'000);
  CHECK(w.run_until([&] { return has_rung; }, 6000));
}

} // namespace slow_links_test
