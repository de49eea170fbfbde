// Engines that are slow, stuck or failing, and what their callers and neighbours notice.
#include "actors/services/tally.hpp"
#include "kit/seeds.hpp"

#include "hanse/transport/router/send_windows.hpp"

#include <doctest/doctest.h>

namespace overload_test {

using namespace hanse;
using namespace std::chrono_literals;
using tally::tally_actor;

/// The node "b" has a busy and an idle engine. The nodes "a" and "other" call them.
struct busy_node {
  explicit busy_node(engine_options options = {}) {
    for (const auto* name : {"a", "other", "b"}) w.start(name);
    options.name = "busy";
    options.key = w.key("busy");
    REQUIRE(w["b"].spawn_engine<tally_actor, tally::plain>(options, &work));
    idle = w["b"].spawn_engine<tally_actor, tally::plain>({}, &idle_work)->id;
    w.run_for(3000);
  }

  tally_actor handle(const std::string& from = "a", const remote_options& options = {}) {
    return w[from].remote<tally_actor>(busy, options);
  }

  engine_backlog backlog() {
    const auto engines = *w["b"].local_engines();
    return std::ranges::find(engines, busy, &engine_entry::id)->backlog;
  }

  void check_that_the_idle_engine_answers(const remote_options& options = {}) {
    const auto began = w.now_ms();
    CHECK(w.ask<void>(w["a"].remote<tally_actor>(idle, options), 0, std::string{}));
    CHECK(w.now_ms() - began < 100);
  }

  bool has_logged(std::string_view text) const {
    return std::ranges::any_of(w.trace(), [&](const auto& line) { return line.find(text) != line.npos; });
  }

  tally::work work, idle_work;
  test::world w{test::seed(), {.latency_min = 1, .latency_max = 3}};
  const identity busy = w.key("busy").identity();
  identity idle;
};

const std::string large(900'000, 'x');

TEST_CASE("requests to a stuck engine stay bounded however old they are, and delay nobody else") {
  busy_node s{{.callers = caller_set::anybody()}};
  s.w.set_handling_time("b", s.busy, test::world::stuck);
  std::vector<test::reply<void>> answers;
  for (int i = 0; i < 90; ++i) {
    answers.push_back(s.w.call<void>(s.handle(), i, large));
    s.w.run_for(1000);
  }
  const auto waiting = s.backlog();
  CHECK(waiting.size_bytes <= internal::backlog_bytes_max / 2);
  CHECK(waiting.messages + waiting.refused == 90);
  REQUIRE(answers.back()->has_value());
  CHECK((*answers.back())->error() == errc::queue_full);
  CHECK(waiting.is_behind);
  CHECK(s.has_logged("b engine_behind busy"));
  s.check_that_the_idle_engine_answers();

  const auto of_other = s.w.call<void>(s.handle("other"), 100, large); // it has a share of its own
  s.w.run_for(1000);
  s.w.set_handling_time("b", s.busy, 0);
  s.w.run_for(15'000);
  CHECK((*of_other && **of_other));
  CHECK(s.work.handled.size() == waiting.messages + 1);
  CHECK(s.backlog().size_bytes == 0);
  CHECK(s.has_logged("b engine_caught_up busy"));
}

/// Answers as if its own request to another engine had timed out.
struct engine_that_has_timed_out {
  explicit engine_that_has_timed_out(tally_actor::pointer) {}

  static tally_actor::behavior_type make_behavior() {
    return {[](std::int32_t, const std::string&) -> caf::result<void> {
      return caf::make_error(caf::sec::request_timeout);
    }};
  }
};

TEST_CASE("a call has failed if its handler returns the timeout of another call") {
  busy_node s;
  const auto relay = s.w["b"].spawn_engine<tally_actor, engine_that_has_timed_out>({});
  REQUIRE(relay);
  const auto handle = s.w["a"].remote<tally_actor>(relay->id);
  caf::error heard;
  s.w.actors().spawn([&](caf::event_based_actor* self) {
    request_within(self, handle, 10s, 0, std::string{}).then([] {}, [&heard](const caf::error& why) { heard = why; });
  });
  REQUIRE(s.w.run_until([&] { return static_cast<bool>(heard); }));
  CHECK(heard == caf::sec::request_timeout);
  CHECK(outcome_of(handle, heard) == request_outcome::failed);
}

TEST_CASE("one-way messages wait at their sender while their engine is stuck, and then arrive in order") {
  busy_node s;
  s.w.set_handling_time("b", s.busy, test::world::stuck);
  std::vector<std::int32_t> sent;
  for (int i = 0; i < 60; ++i) {
    compat::anon_send(s.handle(), sent.emplace_back(i), large);
    s.w.run_for(i % 10 == 0 ? 100 : 0);
  }
  const auto last = s.w.call<void>(s.handle(), sent.emplace_back(60), std::string{});
  s.w.run_for(10'000);
  CHECK(s.backlog().size_bytes <= internal::one_way_share_bytes / 2 + 2 * large.size());
  s.check_that_the_idle_engine_answers();
  s.w.set_handling_time("b", s.busy, 10);
  REQUIRE(s.w.run_until([&] { return last->has_value(); }));
  CHECK(s.work.handled == sent);
}

/// Sends the numbers from `next` to `end`, and each only when the one before has left the node.
void send_paced(caf::event_based_actor* self, const tally_actor& to, std::int32_t& next, std::int32_t end) {
  compat::send(self, to, next++, large);
  hanse::when_sent(self, to, [self, to, &next, end](const caf::error& why) {
    if (!why && next < end) send_paced(self, to, next, end);
  });
}

TEST_CASE("a sender that waits for its messages to leave stands still with a stuck engine, and loses nothing") {
  const auto check_pacing = [](const std::string& from, const remote_options& options, std::size_t ahead_max) {
    CAPTURE(from);
    CAPTURE(options.reliable);
    std::int32_t sent = 0;
    busy_node s;
    s.w.set_handling_time("b", s.busy, test::world::stuck);
    const auto sender = s.w.actors().spawn([&](caf::event_based_actor* self) -> caf::behavior {
      send_paced(self, s.handle(from, options), sent, 25);
      return {[](caf::ok_atom) {}};
    });
    s.w.run_for(5000);
    CHECK(std::cmp_less_equal(sent, ahead_max));
    s.w.set_handling_time("b", s.busy, 10);
    REQUIRE(s.w.run_until([&] { return s.work.handled.size() == 25; }));
    CHECK(std::ranges::is_sorted(s.work.handled));
  };
  check_pacing("a", {}, internal::one_way_share_bytes / 2 / large.size() + 2);
  check_pacing("a", {.reliable = true}, 1);
  check_pacing("b", {.ttl_ms = 60'000}, 1);
}

TEST_CASE("a sender that goes on with a handle that has ended is still paced, and learns of the end") {
  std::optional<caf::error> outcome;
  busy_node s;
  const auto kept = s.handle();
  REQUIRE(s.w.ask<void>(kept, 0, std::string{}));
  s.w.cut_off("b");
  s.w.run_for(60'000);
  const auto sender = s.w.actors().spawn([&](caf::event_based_actor* self) -> caf::behavior {
    compat::send(self, kept, 1, std::string{});
    when_sent(self, kept, [&outcome](const caf::error& why) { outcome = why; });
    return {[](caf::ok_atom) {}};
  });
  s.w.run_for(100);
  CHECK_FALSE(outcome); // the message waits for a link
  REQUIRE(s.w.run_until([&] { return outcome.has_value(); }, 200'000));
  CHECK(*outcome == caf::sec::request_receiver_down);
}

struct durable_sender {
  durable_sender(tally_actor::pointer self, durable_context context, const identity& to, int* departures)
      : self(self), next(context.remote<tally_actor>(to, {.reliable = true})), departures(departures) {}

  tally_actor::behavior_type make_behavior() {
    return {[this](std::int32_t number, const std::string& text) {
      compat::send(self, next, number, text);
      when_sent(self, next, [count = departures](const caf::error& why) { *count += why ? 0 : 1; });
    }};
  }

  tally_actor::pointer self;
  tally_actor next;
  int* departures;
};

TEST_CASE("a durable engine learns that its reliable messages have left") {
  int departures = 0;
  busy_node s;
  const auto sender = s.w["a"].spawn_engine<tally_actor, durable_sender>({}, s.busy, &departures);
  REQUIRE(sender);
  for (std::int32_t i = 0; i < 3; ++i) compat::anon_send(sender->handle, i, std::string{});
  REQUIRE(s.w.run_until([&] { return departures == 3; }));
  CHECK(s.work.handled == std::vector<std::int32_t>{0, 1, 2});
}

TEST_CASE("a slow engine handles nothing more after a simulated crash") {
  busy_node s;
  s.w.set_handling_time("b", s.busy, 100);
  for (std::int32_t i = 0; i < 50; ++i) compat::anon_send(s.handle(), i, std::string{});
  REQUIRE(s.w.run_until([&] { return s.work.handled.size() == 3; }));
  s.w.crash("b");
  s.w.run_for(10'000);
  CHECK(s.work.handled.size() == 3);
}

TEST_CASE("reliable messages of many engines to a stuck one leave room for those to another") {
  busy_node s;
  s.w.set_handling_time("b", s.busy, test::world::stuck);
  for (int source = 0; source < 10; ++source) {
    const auto sender = s.w["a"].spawn_engine<tally_actor, tally::plain>({}, &s.idle_work)->id;
    const auto handle = s.w["a"].remote<tally_actor>(s.busy, {.reliable = true}, sender);
    for (int i = 0; i < 4; ++i) compat::anon_send(handle, i, large);
  }
  s.w.run_for(3000);
  CHECK(s.w.ask<void>(s.w["a"].remote<tally_actor>(s.idle, {.reliable = true, .ttl_ms = 2000}), 0, large));
}

TEST_CASE("a caller that an engine does not admit learns nothing of its load") {
  busy_node s{{.callers = caller_set{}}};
  s.w.set_handling_time("b", s.busy, test::world::stuck);
  for (int i = 0; i < 80; ++i) s.w.call<void>(s.handle("b", {.ttl_ms = 60'000}), i, large);
  s.w.run_for(1000);
  REQUIRE(s.backlog().refused > 0);
  const auto before = s.backlog();
  CHECK(s.w.ask<void>(s.handle(), 0, large).error() == errc::permission_denied);
  CHECK(s.backlog().refused == before.refused);
}

/// Sends a request with a timeout, and counts it if it is answered in time.
void call_within(test::world& w, const tally_actor& to, std::int32_t number, caf::timespan timeout, int& answered) {
  w.actors().spawn([to, number, timeout, &answered](caf::event_based_actor* self) {
    request_within(self, to, timeout, number, std::string{})
        .then([&answered] { ++answered; }, [](const caf::error&) {});
  });
}

TEST_CASE("at ten times its capacity, an engine that refuses late requests answers in time what it handles") {
  for (const bool refuses : {true, false}) {
    CAPTURE(refuses);
    int answered = 0;
    busy_node s{{.refuses_late_requests = refuses}};
    s.w.set_handling_time("b", s.busy, 50);
    for (int i = 0; i < 1000; ++i) {
      call_within(s.w, s.handle(), i, 500ms, answered);
      s.w.run_for(5);
    }
    CHECK((s.backlog().messages <= 110) == refuses);
    s.w.run_for(refuses ? 1000 : 50'000);
    CHECK((refuses ? answered >= 100 : answered < 20));
    CHECK(s.work.handled.size() == (refuses ? static_cast<std::size_t>(answered) : 1000));
  }
}

struct relay_engine {
  static constexpr bool refuses_late_requests = true;

  relay_engine(tally_actor::pointer self, tally_actor next) : self(self), next(std::move(next)) {}

  tally_actor::behavior_type make_behavior() {
    return {[this](std::int32_t number, const std::string& text) {
      const auto timeout = hanse::time_left(self);
      auto promise = self->make_response_promise<void>();
      hanse::request_within(self, next, timeout, number, text)
          .then([promise]() mutable { promise.deliver(); },
                [promise](const caf::error& why) mutable { promise.deliver(why); });
      return promise;
    }};
  }

  tally_actor::pointer self;
  tally_actor next;
};

TEST_CASE("a handler reads its caller's deadline and passes it on, although the clocks differ") {
  int answered = 0;
  busy_node s;
  s.w.set_clock("slow", -3000);
  s.w.start("slow");
  const auto relay = s.w["other"].spawn_engine<tally_actor, relay_engine>({}, s.handle("other"))->id;
  s.w.run_for(3000);
  s.w.set_handling_time("other", relay, 300);
  call_within(s.w, s.w["slow"].remote<tally_actor>(relay), 1, 2s, answered);
  s.w.run_for(1000);
  CHECK(answered == 1);
  CHECK(s.work.time_left > 1600ms);
  CHECK(s.work.time_left <= 1700ms);
  CHECK(s.w.ask<void>(s.w["slow"].remote<tally_actor>(relay), 2, std::string{}));
  CHECK(s.work.time_left == caf::infinite);
}

/// Three members serve a domain, and "front" calls it.
struct served_domain {
  served_domain() {
    w.start("front");
    for (const std::string name : {"x", "y", "z"})
      w.start(name, [this, name](node& n) {
        REQUIRE(n.spawn_engine<tally_actor, tally::plain>({.key = w.key(name), .serves = {lab}}, &work[name]));
      });
    w.domain("lab", {"front", "x", "y", "z"});
    w.run_for(5000);
    for (const auto* name : {"y", "z"}) w.set_handling_time(name, w.key(name).identity(), 20);
  }

  /// Lets callers make one call after the other. Returns how many of them were answered.
  int load(int callers, int calls) {
    int answered = 0;
    const auto service = w["front"].remote<tally_actor>(lab, {.ttl_ms = 1000, .hedged = true});
    std::vector<test::reply<void>> open;
    while (calls > 0 || !open.empty()) {
      for (; calls > 0 && std::ssize(open) < callers; --calls)
        open.push_back(w.call<void>(service, calls, std::string{}));
      w.run_for(1);
      std::erase_if(open, [&](const auto& answer) {
        answered += *answer && **answer ? 1 : 0;
        return answer->has_value();
      });
    }
    return answered;
  }

  std::map<std::string, tally::work> work;
  test::world w{test::seed(), {.latency_min = 1, .latency_max = 3}};
  const identity lab = w.key("domain lab").identity();
};

TEST_CASE("a domain avoids a member that fails or hangs, and gives it its share again when it has recovered") {
  for (const bool hangs : {false, true})
    for (const int callers : {1, 6}) {
      CAPTURE(hangs);
      CAPTURE(callers);
      served_domain s;
      const auto x = s.w.key("x").identity();
      s.work["x"].fails = !hangs;
      if (hangs) s.w.set_handling_time("x", x, test::world::stuck);
      const auto answered = s.load(callers, 200);
      s.w.set_handling_time("x", x, 20);
      s.work["x"].fails = false;
      s.w.run_for(10'000);
      CHECK(answered >= (hangs ? 200 : 185));
      CHECK(s.work["x"].handled.size() <= (hangs ? 3 : 15));
      s.work["x"].handled.clear();
      CHECK(s.load(callers, 90) == 90);
      CHECK(s.work["x"].handled.size() >= 25);
    }
}

TEST_CASE("an unreliable one-way message passes a member whose engine does not serve the domain") {
  served_domain s;
  REQUIRE(s.w["x"].release(s.w.key("x").identity(), false));
  REQUIRE(s.w["x"].spawn_engine<tally_actor, tally::plain>({}, &s.work["x"]));
  s.w.run_for(1000);
  for (int i = 0; i < 60; ++i) {
    compat::anon_send(s.w["front"].remote<tally_actor>(s.lab), i, std::string{});
    s.w.run_for(i < 20 ? 0 : 200);
  }
  CHECK(s.work["x"].handled.empty());
  CHECK(s.work["y"].handled.size() + s.work["z"].handled.size() == 60);
}

} // namespace overload_test
