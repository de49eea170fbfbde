// What monitors, reliable handles and streams do when a connection breaks or an engine loses its state.
#include "handles/subject.hpp"

#ifdef HANSE_HAS_ANON_MAIL
#include <caf/scheduled_actor/flow.hpp>
#include <caf/stream.hpp>
#endif

#include <numeric>

namespace handles_test {
namespace {

using list_actor = caf::typed_actor<caf::result<void>(caf::put_atom, std::int32_t), caf::result<void>(caf::close_atom)>;

struct list_state {
  list_state(list_actor::pointer, std::vector<std::int32_t>* got) : got(got) {}

  list_actor::behavior_type make_behavior() {
    return {[this](caf::put_atom, std::int32_t x) { got->push_back(x); },
            [](caf::close_atom) { throw std::runtime_error{"as the test has asked"}; }};
  }

  std::vector<std::int32_t>* got;
};

} // namespace
} // namespace handles_test

HANSE_PROTOCOL(handles_test::list_actor, "list/1.0")

namespace handles_test {
namespace {

struct watched_list : two_sides {
  explicit watched_list(bool replaces_middleman, const remote_options& options = {})
      : two_sides(test::seed(), replaces_middleman) {
    start();
    far = w["near"].remote<list_actor>(w.key("list").identity(), options);
    client.run([this](caf::event_based_actor* self) { self->monitor(far); });
    w.run_for(3000);
  }

  void start(const std::string& at = "far") {
    w.work_for(at);
    REQUIRE(w[at].supervise_engine<list_actor, list_state>(1, {.key = w.key("list")}, &got));
    w.work_for("near");
  }

  observer near_watcher() {
    w.work_for("near");
    return watcher();
  }

  std::vector<std::int32_t> got;
  observer client = near_watcher();
  list_actor far;
};

} // namespace

TEST_CASE("a monitor fires when a plain engine has lost its state, however soon it is back") {
  watched_list s{false};
  s.cut();
  s.w.run_for(10'000);
  REQUIRE_FALSE(s.client.saw("down"));
  SUBCASE("in a crash") {
    s.w.crash("far");
    s.w.restart("far");
    s.start();
  }
  SUBCASE("while the connection breaks") {
    s.w.cut_off("far");
    REQUIRE(s.w["far"].release(s.w.key("list").identity(), false));
    s.start();
    s.w.run_for(100);
    s.cut();
    s.w.heal();
  }
  SUBCASE("in a move") {
    s.w.start("third");
    REQUIRE(s.w["far"].release(s.w.key("list").identity(), true));
    s.start("third");
  }
  s.w.run_for(10'000);
  CHECK(s.client.saw("engine_down"));
  CHECK(s.w.ask<void>(s.far, caf::put_atom_v, 1));
}

TEST_CASE(
    "a flood of reliable messages travels in bursts, and arrives once and in order although the connection breaks") {
  for (const bool replaces_middleman : {false, true}) {
    std::set<message_id> envelopes;
    watched_list s{replaces_middleman, {.reliable = !replaces_middleman}};
    s.w.observe([&envelopes](const test::sighting& seen) {
      if (seen.message.stream) envelopes.insert(seen.message.id);
    });
    std::vector<std::int32_t> all(3000);
    std::iota(all.begin(), all.end(), 0);
    for (std::int32_t first = 0; first < 3000; first += 100) {
      s.client.run([&s, first](caf::event_based_actor* self) {
        for (auto x = first; x < first + 100; ++x) compat::send(self, s.far, caf::put_atom_v, x);
      });
      s.w.run_for(first == 0 ? 1000 : 10);
      if (first == 1500) s.cut();
    }
    s.w.run_for(10'000);
    CHECK((s.got == all));
    CHECK(envelopes.size() < 200);
    CHECK_FALSE(s.client.saw("down"));
  }
}

TEST_CASE("in place of the middleman, a message that cannot be sent or is refused fires the monitor") {
  for (const auto& content : {caf::make_message(shop::local_only{}), caf::make_message(2.5)}) {
    watched_list s{true};
    compat::deliver(s.far, nullptr, caf::make_message_id(), content, nullptr);
    s.w.run_for(2000);
    CHECK(s.client.saw("schema_mismatch"));
  }
}

TEST_CASE("in place of the middleman, a handle delivers nothing after its down, and a new one works") {
  watched_list s{true};
  s.w.cut_off("far");
  s.cut();
  s.w.run_for(100);
  compat::anon_send(s.far, caf::put_atom_v, 1);
  s.w.run_for(8000);
  REQUIRE(s.client.saw("down"));
  compat::anon_send(s.far, caf::put_atom_v, 2);
  s.w.heal();
  const auto next = s.w["near"].remote<list_actor>(s.w.key("list").identity());
  CHECK((next != s.far));
  CHECK(s.w.ask<void>(next, caf::put_atom_v, 3));
  CHECK((s.got == std::vector{3}));
}

TEST_CASE("a supervised restart fires a monitor only in place of the middleman") {
  for (const bool replaces_middleman : {false, true}) {
    watched_list s{replaces_middleman};
    CHECK_FALSE(s.w.ask<void>(s.far, caf::close_atom_v));
    s.w.run_for(10'000);
    CHECK(s.client.saw("engine_down") == replaces_middleman);
  }
}

TEST_CASE("a node that is not simulated refuses an actor system that does not run by itself") {
  test::world w{test::seed()};
  CHECK(node::start(w.actors(), {}).code() == errc::bad_config);
}

#ifdef HANSE_HAS_ANON_MAIL
namespace {

using source_actor = caf::typed_actor<caf::result<caf::stream>(caf::open_atom, bool)>;

source_actor::behavior_type numbers(source_actor::pointer self) {
  return {[self](caf::open_atom, bool has_bad_item) {
    const auto item = [has_bad_item](std::int64_t i) {
      return has_bad_item && i == 50 ? caf::make_message(shop::local_only{}) : caf::make_message(i);
    };
    return self->make_observable()
        .interval(std::chrono::milliseconds{10})
        .take(200)
        .map(item)
        .to_stream("numbers", std::chrono::milliseconds{50}, 5);
  }};
}

} // namespace
} // namespace handles_test

HANSE_PROTOCOL(handles_test::source_actor, "source/1.0")

namespace handles_test {

TEST_CASE("a stream is complete and in order, or ends with an error") {
  enum { cut, bad_item, long_cut, crash, quit, quit_and_crash, mishaps };
  for (std::uint64_t run = 0; run < 8 * mishaps; ++run) {
    const auto seed = test::seed() + run;
    const auto mishap = run % mishaps;
    INFO("seed ", seed, ", mishap ", mishap);
    seeded_random random{seed};
    std::int64_t count = 0;
    std::optional<caf::error> end;
    two_sides s{seed, random.below(2) == 0};
    s.w.work_for("far");
    const source_actor source = s.w.actors().spawn(numbers);
    s.spawned.push_back(source.address());
    const auto far = s.w["near"].remote<source_actor>(s.w["far"].host(source)->id);
    s.w.work_for("near");
    const auto items = *s.w.ask<caf::stream>(far, caf::open_atom_v, mishap == bad_item);
    const auto reader = s.watcher();
    reader.run([&](caf::event_based_actor* self) {
      self->observe_as<caf::message>(items, random.below(2) ? 25 : 1000, 5)
          .do_on_error([&](const caf::error& why) { end = why; })
          .do_on_complete([&] { end.emplace(); })
          .for_each([&](const caf::message& item) { CHECK(item.get_as<std::int64_t>(0) == count++); });
    });
    s.w.run_for(random.below(random.below(2) ? 100 : 1500));
    if (mishap >= quit) caf::anon_send_exit(source, caf::exit_reason::user_shutdown);
    s.w.run_for(random.below(50));
    s.cut();
    if (mishap == long_cut) s.w.cut_off("far");
    if (mishap == crash || mishap == quit_and_crash) s.w.crash("far");
    s.w.run_for(random.below(8000));
    s.w.heal();
    s.w.restart("far");
    REQUIRE(s.w.run_until([&] { return end.has_value(); }, 90'000));
    CHECK((*end || count == 200));
    if (mishap == cut) CHECK(count == 200);
  }
}
#endif

} // namespace handles_test
