// Computing takes simulated time in a world that has costs.
#include "hanse/actors/computing.hpp"
#include "hanse/actors/durable.hpp"
#include "hanse/actors/signed.hpp"
#include "hanse/lab/world/world.hpp"
#include "kit/seeds.hpp"

#include <doctest/doctest.h>

#include <cmath>

namespace computing_test {

/// Takes the name of some work, how often to do it, and bytes for it.
using worker_actor = caf::typed_actor<caf::result<void>(std::string, std::int64_t, std::string)>;

} // namespace computing_test

HANSE_PROTOCOL(computing_test::worker_actor, "worker/1.0")

namespace computing_test {
namespace {

using namespace hanse;

struct worker {
  worker(worker_actor::pointer, durable_context c, std::vector<bytes> values)
      : context(std::move(c)), signed_elsewhere(std::move(values)) {}

  worker_actor::behavior_type make_behavior() {
    return {[this](const std::string& work, std::int64_t count, const std::string&) {
      for (std::int64_t i = 0; i < count; ++i) {
        if (work == "charge") charge(std::chrono::milliseconds{1});
        if (work == "sign") (void)context.sign(i, "test");
        if (work == "verify") CHECK(signed_value<std::int64_t>::decode(signed_elsewhere[static_cast<std::size_t>(i)]));
        if (work == "store") context.store().put("key", i);
      }
    }};
  }

  durable_context context;
  std::vector<bytes> signed_elsewhere;
};

/// A client and a worker, on links and disks that take no time by themselves.
struct workshop {
  explicit workshop(const std::optional<sim::computing_costs>& costs) {
    if (costs) w.set_costs(*costs);
    std::vector<bytes> values;
    for (std::int64_t i = 0; i < 50; ++i) values.push_back(sign(w.key("other"), i, "test").wire());
    w.start("server", [this, values](node& n) {
      REQUIRE(n.spawn_engine<worker_actor, worker>({.key = w.key("worker")}, values));
    });
    w.start("client");
    w.run_for(3000);
    time_of("nothing");
  }

  test::reply<void> call(const std::string& work, std::int64_t count, std::size_t size = 0) {
    return w.call<void>(w["client"].remote<worker_actor>(w.key("worker").identity()), work, count,
                        std::string(size, 'x'));
  }

  /// Returns the milliseconds until a call is answered.
  double time_of(const std::string& work, std::int64_t count = 1, std::size_t size = 0) {
    w.run_for(500);
    const auto begin = w.now_ms();
    const auto answer = call(work, count, size);
    REQUIRE(w.run_until([&] { return answer->has_value(); }));
    REQUIRE(**answer);
    return static_cast<double>(w.now_ms() - begin);
  }

  test::world w{test::seed(), {.latency_min = 0, .latency_max = 0}};
};

/// The world counts whole milliseconds, and each node on the way rounds.
bool is_about(double ms, double expected_ms) {
  return std::abs(ms - expected_ms) <= 2;
}

} // namespace

TEST_CASE("computing: without costs it takes no time, even if an engine charges for it") {
  workshop shop{std::nullopt};
  CHECK(shop.time_of("charge", 100) == 0);
  CHECK(shop.time_of("sign", 50) == 0);
}

TEST_CASE("computing: what an engine charges delays its answer, and two calls share one processor") {
  workshop shop{sim::computing_costs{}};
  CHECK(shop.time_of("charge", 100) == 100);
  const auto begin = shop.w.now_ms();
  const auto first = shop.call("charge", 100), second = shop.call("charge", 100);
  REQUIRE(shop.w.run_until([&] { return first->has_value() && second->has_value(); }));
  CHECK(shop.w.now_ms() - begin == 200);
}

TEST_CASE("computing: a node pays for each signature that it makes") {
  workshop shop{sim::computing_costs{.sign_us = 1000}};
  CHECK(is_about(shop.time_of("sign", 50), 50));
}

TEST_CASE("computing: a node pays to verify a signature once, and again after a restart") {
  workshop shop{sim::computing_costs{.verify_us = 1000}};
  const auto plain = shop.time_of("nothing");
  CHECK(shop.time_of("verify", 50) - plain == 50);
  CHECK(shop.time_of("verify", 50) == plain);
  shop.w.crash("server");
  shop.w.restart("server");
  shop.w.run_for(30'000);
  CHECK(shop.time_of("verify", 50) >= 50);
}

TEST_CASE("computing: messages, their bytes and commits cost what the table says") {
  // The caller is the test, which does not wait for its node to pay for receiving the answer.
  CHECK(workshop{sim::computing_costs{.message_us = 10'000}}.time_of("nothing") == 15);
  CHECK(is_about(workshop{sim::computing_costs{.kibibyte_us = 1000}}.time_of("nothing", 1, 40 << 10), 40));
  CHECK(is_about(workshop{sim::computing_costs{.commit_us = 30'000}}.time_of("store"), 30));
}

TEST_CASE("computing: work of less than a millisecond delays by its mean") {
  workshop shop{sim::computing_costs{.message_us = 200}};
  double sum_ms = 0;
  for (int i = 0; i < 1000; ++i) sum_ms += shop.time_of("nothing");
  CHECK(sum_ms / 1000 == doctest::Approx(0.3).epsilon(0.2).scale(0)); // three halves of a message, as above
}

TEST_CASE("computing: a crash ends the work that a node was busy with") {
  workshop shop{sim::computing_costs{}};
  shop.call("charge", 600'000);
  shop.w.run_for(10);
  shop.w.crash("server");
  shop.w.restart("server");
  shop.w.run_for(30'000);
  CHECK(shop.time_of("charge", 10) < 100);
}

} // namespace computing_test
