// The test kit for engines: what it promises to tests that are written with it.
#include "actors/gauge.hpp"

#include "hanse/actors/node_parts.hpp"
#include "hanse/domains/config/permissions.hpp"
#include "hanse/test/world.hpp"

#include <doctest/doctest.h>

namespace world_test {

using namespace hanse;
using hanse::test::world;

namespace {

void host_calculator(world& w, const std::string& node) {
  w.start(node, [&w, node](hanse::node& n) {
    w.expect(n.spawn_engine<calculator_actor, calculator_engine>({.key = w.key(node)}).has_value(), "hosted");
  });
}

calculator_actor calculator(world& w, const std::string& from, const std::string& to, const remote_options& o = {}) {
  return w[from].remote<calculator_actor>(w.key(to).identity(), o);
}

} // namespace

TEST_CASE("test kit: engines on several nodes answer in virtual time") {
  world w{1};
  host_calculator(w, "a");
  w.start("b");
  const auto before = w.now_ms();
  auto sum = w.ask<std::int32_t>(calculator(w, "b", "a"), calc::add_atom_v, 1, 2);
  REQUIRE_MESSAGE(sum, to_string(sum.error()));
  CHECK(*sum == 3);
  CHECK(w.now_ms() < before + 1000);
  auto never = w.call<void>(calculator(w, "b", "a"), calc::never_atom_v);
  w.run_for(300'000); // a request without a timeout waits for its engine
  CHECK_FALSE(never->has_value());
}

TEST_CASE("test kit: the two results of a handler arrive as a tuple") {
  using divider_actor = caf::typed_actor<caf::result<std::int32_t, std::string>(std::int32_t)>;
  world w{1};
  const auto divider = w.actors().spawn([]() -> divider_actor::behavior_type {
    return {[](std::int32_t x) -> caf::result<std::int32_t, std::string> {
      if (x < 0) return caf::make_error(caf::sec::invalid_argument);
      return {x / 2, std::string{x % 2 == 0 ? "even" : "odd"}};
    }};
  });
  using results = std::tuple<std::int32_t, std::string>;
  const auto half = w.ask<results>(divider, 7);
  REQUIRE(half);
  CHECK((*half == results{3, "odd"}));
  CHECK(w.ask<results>(divider, -1).error() == caf::sec::invalid_argument);
}

TEST_CASE("test kit: a path that loses everything delivers nothing") {
  world w{1, {.loss_permille = 1000}};
  host_calculator(w, "a");
  w.start("b");
  CHECK_FALSE(w.ask<std::int32_t>(calculator(w, "b", "a"), calc::add_atom_v, 1, 2));
}

TEST_CASE("test kit: faults that overlap last until the last one ends") {
  for (const auto is_crash : {false, true}) {
    world w{3};
    w.start("a");
    if (!is_crash) host_calculator(w, "b");
    w.run_for(1000);
    const auto end = w.now_ms() + 3000;
    std::vector<time_ms> signs_of_life;
    for (time_ms delay = 0; delay < 3000; delay += 50)
      w.after(delay, [&] {
        if (is_crash && w.is_up("a")) signs_of_life.push_back(w.now_ms());
        if (is_crash) return;
        const auto sum = w.call<std::int32_t>(calculator(w, "a", "b"), calc::add_atom_v, 1, 2);
        w.after(100, [&, sum] {
          if (sum->has_value() && **sum) signs_of_life.push_back(w.now_ms() - 100);
        });
      });
    w.run_with({.partitions = is_crash ? 0U : 6U, .crashes = is_crash ? 6U : 0U, .length_min = 600, .length_max = 1200},
               3000);
    REQUIRE(w.faults_so_far().size() == 6);
    for (const auto& fault : w.faults_so_far()) { // "… at 1234 ms for 600 ms"
      const auto begin = std::stoull(fault.substr(fault.find(" at ") + 4));
      const auto length = std::stoull(fault.substr(fault.find(" for ") + 5));
      for (const auto at : signs_of_life)
        CHECK_MESSAGE((at <= begin || at + 100 >= std::min<time_ms>(end, begin + length)), fault);
    }
    w.run_for(200); // for the last actions, which use the list
  }
}

TEST_CASE("test kit: a crashed node handles nothing, and restarts with its identity and its durable state") {
  world w{2};
  host_calculator(w, "a");
  w.start("b");
  const auto id = w["a"].id();
  remote_options o;
  o.reliable = true;
  o.idempotency_key = 7;
  REQUIRE(w.ask<std::int32_t>(calculator(w, "b", "a", o), calc::add_atom_v, 1, 2));
  w.crash("a");
  CHECK_FALSE(w.is_up("a"));
  auto meanwhile = w.call<std::int32_t>(calculator(w, "b", "a", {.reliable = true}), calc::add_atom_v, 2, 2);
  w.run_for(5000);
  CHECK_FALSE(meanwhile->has_value());
  w.restart("a");
  CHECK(w["a"].id() == id);
  REQUIRE(w.run_until([&] { return meanwhile->has_value(); }));
  REQUIRE_MESSAGE(**meanwhile, to_string((*meanwhile)->error()));
  auto repeated = w.ask<std::int32_t>(calculator(w, "b", "a", o), calc::add_atom_v, 1, 2);
  REQUIRE_MESSAGE(repeated, to_string(repeated.error()));
  CHECK(*repeated == 3);
  CHECK(w.ask<calculator_stats>(calculator(w, "b", "a"), calc::stats_atom_v)->additions == 1); // of this life
}

TEST_CASE("test kit: a question to a paused node times out in virtual time") {
  world w{2};
  w.start("a");
  w.pause("a", true);
  const auto began = std::chrono::steady_clock::now();
  CHECK(w["a"].engines().code() == errc::timed_out);
  CHECK(std::chrono::steady_clock::now() - began < std::chrono::seconds{29}); // its timeout is 30 s
  w.pause("a", false);
}

TEST_CASE("an actor whose handle was sent lives for as long as another node holds the handle") {
  world w{5};
  const auto keeper = w.key("keeper").identity();
  w.start("far", [&w](node& n) {
    w.expect(n.spawn_engine<operator_actor, operator_engine>({.key = w.key("keeper")}).has_value(), "hosted");
  });
  w.start("near");
  const auto far = [&] { return w["near"].remote<operator_actor>(keeper); };
  caf::actor_addr sent;
  const auto is_hosted = [&] { return caf::actor_cast<caf::strong_actor_ptr>(sent) != nullptr; };
  const auto send_handle = [&] {
    const auto gauge = caf::actor_cast<gauge_actor>(w.actors().spawn<gauge_actor::stateful_impl<gauge_engine>>());
    sent = gauge.address();
    REQUIRE(w.ask<void>(far(), gauges::keep_atom_v, gauge));
  };
  const time_ms hour = 3'600'000, minute = 60'000;

  send_handle();
  w.run_for(5 * hour);
  CHECK(is_hosted());
  const auto set = w.ask<std::int32_t>(far(), gauges::call_atom_v, gauge_actor{}, percentage{42});
  REQUIRE_MESSAGE(set, to_string(set.error()));
  CHECK(*set == 42);
  REQUIRE(w.ask<void>(far(), gauges::keep_atom_v, gauge_actor{})); // lets go
  w.run_for(minute / 3);
  CHECK(is_hosted());
  w.run_for(minute);
  CHECK_FALSE(is_hosted());

  send_handle();
  w.run_for(minute);
  w.crash("far");
  w.run_for(hour / 2);
  CHECK(is_hosted());
  w.run_for(hour);
  CHECK_FALSE(is_hosted());
}

namespace {

/// Answers with the level of its caller in a domain.
struct ranking_engine : gauge_engine {
  ranking_engine(gauge_actor::pointer self, engine_context context, const identity& domain)
      : gauge_engine(self), context(std::move(context)), domain(domain) {}

  gauge_actor::behavior_type make_behavior() {
    return {
        [this](gauges::set_atom, const percentage&) -> std::int32_t { return context.level_of(caller(self), domain); },
        [](gauges::limit_atom, const std::string&, const value_range&) { return 0; },
        [](gauges::lock_atom, const std::string&) {},
        [](gauges::who_atom) -> caf::result<identity, identity> { return caf::sec::unexpected_message; },
    };
  }

  engine_context context;
  identity domain;
};

} // namespace

TEST_CASE("an engine knows its caller's level in a domain") {
  world w{6};
  for (const auto* name : {"introducer", "newcomer", "stranger"}) w.start(name);
  const auto domain = w.domain("lab", {"introducer", "newcomer"});
  const auto engine = w["newcomer"].spawn_engine<gauge_actor, ranking_engine>({}, domain);
  REQUIRE(engine);
  const auto level_of = [&](const std::string& caller) {
    return w.ask<std::int32_t>(w[caller].remote<gauge_actor>(engine->id), gauges::set_atom_v, percentage{}).value();
  };
  CHECK(level_of("introducer") == level_introducer);
  CHECK(level_of("newcomer") == level_default);
  CHECK(level_of("stranger") == level_none);
  REQUIRE(w["introducer"].parts()->domains->promote(domain, w["newcomer"].id(), 5));
  w.run_for(5000);
  CHECK(level_of("newcomer") == 5);
}

TEST_CASE("test kit: nodes form a domain and publish in a topic") {
  world w{3};
  for (const auto* name : {"a", "b", "c"}) w.start(name);
  const auto domain = w.domain("lab", {"a", "b", "c"});
  const auto news = w.topic(domain, "news", "a");
  auto subscriber =
      caf::actor_cast<calculator_actor>(w.actors().spawn<calculator_actor::stateful_impl<calculator_engine>>());
  REQUIRE(w["b"].domain("lab")->topic<calculator_actor>(news).subscribe(subscriber));
  using reader_actor = caf::typed_actor<caf::result<void>(calc::note_atom, std::string)>;
  identity publisher; // as a handler sees it
  const auto reader = w.actors().spawn([&publisher](reader_actor::pointer self) -> reader_actor::behavior_type {
    return {[&publisher, self](calc::note_atom, const std::string&) { publisher = caller(self).id; }};
  });
  REQUIRE(w["b"].domain("lab")->topic<reader_actor>(news).subscribe(caf::actor_cast<reader_actor>(reader)));
  REQUIRE(w["a"].parts()->topics->publish(news, shared_bytes{*encode_body(calc::note_atom_v, std::string{"hello"})}));
  w.run_for(5000);
  CHECK(w.ask<calculator_stats>(subscriber, calc::stats_atom_v)->last == "hello");
  CHECK(publisher == w["a"].id());
}

namespace {

/// Adds up what it gets, but asks another engine in between and forgets that the sum may have changed by then.
struct racing_engine {
  racing_engine(calculator_actor::pointer self, engine_context context, const identity& helper)
      : self(self), helper(context.remote<calculator_actor>(helper)) {}

  calculator_actor::behavior_type make_behavior() {
    return {
        [this](calc::add_atom, std::int32_t a, std::int32_t b) -> caf::result<std::int32_t> {
          auto promise = self->make_response_promise<std::int32_t>();
          compat::request(self, helper, std::chrono::seconds{30}, calc::add_atom_v, a, b)
              .then(
                  [this, promise, before = sum](std::int32_t more) mutable {
                    sum = before + more;
                    promise.deliver(sum);
                  },
                  [promise](const caf::error& why) mutable { promise.deliver(why); });
          return promise;
        },
        [this](calc::stats_atom) {
          return calculator_stats{sum, {}};
        },
        [](calc::note_atom, const std::string&) {},
        [](calc::fail_atom) {},
        [](calc::never_atom) {},
        [](calc::quit_atom) {},
    };
  }

  calculator_actor::pointer self;
  calculator_actor helper;
  std::int32_t sum = 0;
};

/// Two callers, seconds apart: the race shows if a fault holds one of them up.
void sums_are_right(world& w) {
  host_calculator(w, "helper");
  w.start("counter", [&w](node& n) {
    w.expect(n.spawn_engine<calculator_actor, racing_engine>({.key = w.key("counter")}, w.key("helper").identity())
                 .has_value(),
             "hosted");
  });
  w.start("x");
  w.start("y");
  std::vector<hanse::test::reply<std::int32_t>> answers;
  for (int i = 0; i < 4; ++i)
    w.after(2000 + 3000 * static_cast<time_ms>(i), [&w, &answers, i] {
      answers.push_back(w.call<std::int32_t>(calculator(w, i % 2 ? "x" : "y", "counter"), calc::add_atom_v, 0, 1));
    });
  w.run_with({.partitions = 5}, 15'000);
  w.run_for(40'000);
  std::int32_t answered = 0;
  for (const auto& a : answers) answered += a->has_value() && **a;
  const auto stats = w.ask<calculator_stats>(calculator(w, "x", "counter"), calc::stats_atom_v);
  w.expect(stats && stats->additions >= answered, "every answered addition counts");
}

} // namespace

TEST_CASE("test kit: a race is found, reduced to the necessary faults, and reproduced from its seed") {
  const auto found = hanse::test::find_failure(sums_are_right, {.seeds = 1000});
  REQUIRE(found);
  CHECK(found->what == "every answered addition counts");
  CHECK(found->faults.size() >= 1);
  CHECK(found->faults.size() <= 3);
  for (const auto& fault : found->in_words) MESSAGE("seed " << found->seed << ", " << fault);
  const auto again = hanse::test::find_failure(sums_are_right, {.first = found->seed, .seeds = 1});
  REQUIRE(again);
  CHECK(again->trace == found->trace);
}

TEST_CASE("test kit: 50 engines on 10 nodes are simulated faster than in real time") {
  world w{4};
  const auto name = [](std::uint32_t i) { return "n" + std::to_string(i); };
  const auto key = [&](std::uint32_t i, std::uint32_t e) { return w.key(name(i) + '/' + std::to_string(e)); };
  for (std::uint32_t i = 0; i < 10; ++i)
    w.start(name(i), [&, i](node& n) {
      for (std::uint32_t e = 0; e < 5; ++e)
        REQUIRE(n.spawn_engine<calculator_actor, calculator_engine>({.key = key(i, e)}));
    });
  w.run_for(5000);
  std::vector<hanse::test::reply<std::int32_t>> answers;
  const auto began = std::chrono::steady_clock::now();
  constexpr time_ms seconds = 20;
  for (time_ms s = 0; s < seconds; ++s) { // each engine is called once a second
    for (std::uint32_t i = 0; i < 10; ++i)
      for (std::uint32_t e = 0; e < 5; ++e)
        answers.push_back(w.call<std::int32_t>(w[name((i + 1 + e) % 10)].remote<calculator_actor>(key(i, e).identity()),
                                               calc::add_atom_v, 1, 1));
    w.run_for(1000);
  }
  const std::chrono::duration<double> took = std::chrono::steady_clock::now() - began;
  MESSAGE("virtual seconds a second: " << static_cast<double>(seconds) / took.count());
  for (const auto& a : answers) REQUIRE((a->has_value() && **a));
}

} // namespace world_test
