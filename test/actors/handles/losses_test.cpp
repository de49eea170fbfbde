// What monitors, reliable handles and streams do when a connection breaks or an engine loses its state.
#include "actors/handles/subject.hpp"

#include "hanse/actors/caf_module.hpp"
#include "hanse/actors/engine/handles/handle_table.hpp"

#include <caf/scoped_actor.hpp>

#if __has_include(<caf/typed_stream.hpp>)
#include <caf/flow/multicaster.hpp>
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
  explicit watched_list(bool replaces_middleman, const remote_options& options = {}, std::uint64_t seed = test::seed())
      : two_sides(seed, replaces_middleman) {
    start();
    far = *w["near"].connect<list_actor>(*w["far"].address_of(w.key("list").identity()), options);
    client.run([this](caf::event_based_actor* self) { self->monitor(far); });
    w.run_for(3000);
  }

  void start(const std::string& at = "far") {
    w.work_for(at);
    REQUIRE(w[at].supervise_engine<list_actor, list_state>(1, {.key = w.key("list")}, &got));
    w.work_for("near");
  }

  /// Returns a new handle, made as the guide makes it, with a monitor of `watcher`.
  list_actor connect(const observer& watcher, const std::string& at = "far") {
    const auto handle = w["near"].connect<list_actor>(*w[at].address_of(w.key("list").identity()));
    REQUIRE(handle);
    watcher.run([handle = *handle](caf::event_based_actor* self) { self->monitor(handle); });
    return *handle;
  }

  /// Returns a flag that is set when the node of a handle is down. Simulated nodes have no hanse::remoting to ask.
  std::shared_ptr<bool> monitor_node_of(const list_actor& handle) {
    const auto node = w["near"].core()->handles->proxy_of_node(handle.node());
    auto has_fired = std::make_shared<bool>(!node);
    if (node) compat::on_termination(node, [has_fired](const caf::error&) { *has_fired = true; });
    return has_fired;
  }

  /// Breaks the connection, and refuses new ones for a while.
  void refuse_dials_for(time_ms duration) {
    cut();
    for (const auto* name : {"near", "far"}) w.network().crash(name, w.now_ms()); // the node itself goes on
    w.after(duration, [this] {
      for (const auto* name : {"near", "far"}) w.network().listen(name);
    });
  }

  /// Returns an actor of the server's node that monitors an engine of the client's node.
  observer serve_a_watcher() {
    const auto engine = w["near"].host(spawn(seen));
    REQUIRE(engine);
    w.work_for("far");
    auto made = watcher();
    made.run([handle = w["far"].remote<subject_actor>(engine->id)](auto* self) { self->monitor(handle); });
    w.work_for("near");
    w.run_for(3000);
    return made;
  }

  void restart_far(time_ms absence = 0) {
    w.crash("far");
    w.run_for(absence);
    w.restart("far");
    start();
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
    s.restart_far();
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

TEST_CASE("in place of the middleman, no part of a backlog reaches the successor of an engine") {
  watched_list s{true};
  s.w.crash("far");
  s.w.run_for(500);
  for (std::int32_t x = 0; x < 600; ++x) s.w.call<void>(s.far, caf::put_atom_v, x);
  s.w.run_for(500);
  s.w.restart("far");
  s.start();
  s.w.run_for(10'000);
  CHECK(s.client.saw("down"));
  CHECK(s.got.size() == 0);
}

TEST_CASE("in place of the middleman, a cut of 2.5 s loses nothing and fires nothing") {
  for (std::uint64_t run = 0; run < 10; ++run) {
    watched_list s{true, {}, test::seed() + run};
    s.w.run_for(100 * run);
    const auto node_is_down = s.monitor_node_of(s.far);
    s.refuse_dials_for(2500);
    compat::anon_send(s.far, caf::put_atom_v, 1);
    s.w.run_for(10'000);
    CHECK_FALSE(s.client.saw("down"));
    CHECK_FALSE(*node_is_down);
    CHECK((s.got == std::vector{1}));
  }
}

TEST_CASE(
    "in place of the middleman, a node that stops during a cut delivers its last messages, or fires the monitor") {
  for (const time_ms cut_ms : {2500, 60'000}) {
    watched_list s{true};
    s.refuse_dials_for(cut_ms);
    compat::anon_send(s.far, caf::put_atom_v, 1);
    s.w["near"].stop();
    s.w.run_for(1000);
    CHECK((s.got == (cut_ms == 2500 ? std::vector{1} : std::vector<std::int32_t>{})));
    if (s.got.empty()) CHECK(s.client.saw("down"));
  }
}

TEST_CASE("in place of the middleman, the monitor of a node fires however late after its restart it is set") {
  for (const time_ms delay_ms : {0, 50, 1000, 60'000}) {
    INFO("delay ", delay_ms);
    watched_list s{true};
    s.restart_far();
    s.w.run_for(delay_ms);
    const auto first_life_is_over = s.monitor_node_of(s.far);
    s.w.run_for(10'000);
    CHECK(*first_life_is_over);
    const auto next = s.connect(s.client);
    const auto second_life_is_over = s.monitor_node_of(next);
    s.w.run_for(10'000);
    CHECK_FALSE(*second_life_is_over);
    s.restart_far();
    s.w.run_for(10'000);
    CHECK(*second_life_is_over);
  }
}

TEST_CASE("with hanse::remoting, each life of a node has a node id of its own, whose monitor fires when it is over") {
  caf::actor_system_config config;
  config.load<remoting>();
  caf::actor_system system{config};
  seeded_random random{test::seed()};
  const auto node_key = key_pair::generate(random), engine_key = key_pair::generate(random);
  std::vector<std::int32_t> got;
  std::unique_ptr<node> server;
  const auto client = *node::start(system, {});
  const caf::scoped_actor self{system};
  const auto call_next_life = [&](std::int32_t x) {
    server.reset();
    server = *node::start(system, {.key = node_key, .listen = {"tls://127.0.0.1:0"}});
    const auto engine = server->spawn_engine<list_actor, list_state>({.key = engine_key}, &got);
    REQUIRE(client->add(server->ticket()));
    REQUIRE(server->add(client->ticket()));
    auto handle = *client->connect<list_actor>(*server->address_of(engine->id));
    compat::request(self.ptr(), handle, caf::infinite, caf::put_atom_v, x).receive([] {}, [](const caf::error&) {});
    return handle;
  };
  const auto first = call_next_life(1);
  self->monitor(first);
  (void)call_next_life(2);
  self->receive([](const caf::down_msg&) {});
  const auto second = *client->connect<list_actor>(*server->address_of(engine_key.identity()));
  self->monitor(second.node());
  self->monitor(first.node());
  self->receive([&first](const caf::node_down_msg& down) { CHECK((down.node == first.node())); },
                caf::after(std::chrono::seconds{10}) >> [] { FAIL_CHECK("the monitor stays silent"); });
  CHECK((first.node() != second.node()));
  server.reset();
  CHECK(std::ranges::count(got, 1) == 1); // the first life may have ended before it acknowledged its request
}

TEST_CASE("in place of the middleman, a new handle works and gets no down for what has happened before it") {
  enum { long_absence, new_node_key, quit_and_restart, dropped_handle, break_at_server, pasts };
  for (std::uint64_t run = 0; run < 6 * pasts; ++run) {
    const auto past = run % pasts;
    INFO("seed ", test::seed() + run, ", past ", past);
    watched_list s{true, {}, test::seed() + run};
    s.w.network().set_nat("near", true);
    std::string server = "far";
    if (past == long_absence) {
      s.restart_far(30'000 + 170 * run);
    } else if (past == new_node_key) {
      s.w.crash("far");
      s.w.run_for(10'000);
      server = "successor";
      s.w.start(server);
      s.start(server);
    } else if (past == quit_and_restart) {
      REQUIRE(s.w["far"].release(s.w.key("list").identity(), false));
      s.w.run_for(5000);
      s.restart_far(500);
    } else if (past == dropped_handle) {
      s.client.run([far = std::exchange(s.far, nullptr)](caf::event_based_actor* self) { self->demonitor(far); });
      s.w.run_for(4000);
      s.restart_far(500);
    } else {
      s.serve_a_watcher();
      s.client.run([far = std::exchange(s.far, nullptr)](caf::event_based_actor* self) { self->demonitor(far); });
      s.w.run_for(20'000);
      s.refuse_dials_for(10'000);
      s.w.run_for(10'001);
    }
    const auto watcher = s.near_watcher();
    const auto next = s.connect(watcher, server);
    compat::anon_send(next, caf::put_atom_v, 1);
    s.w.run_for(10'000);
    CHECK_FALSE(watcher.saw("down"));
    CHECK((s.got == std::vector{1}));
  }
}

TEST_CASE("in place of the middleman, a message that an outdated advert of an end has cost fires the monitor") {
  watched_list s{true};
  REQUIRE(s.w["far"].release(s.w.key("list").identity(), false));
  s.w.run_for(5000);
  s.refuse_dials_for(2500);
  s.start();
  s.w.run_for(100);
  const auto watcher = s.near_watcher();
  compat::anon_send(s.connect(watcher), caf::put_atom_v, 1);
  s.w.run_for(10'000);
  CHECK((watcher.saw("down") || s.got == std::vector{1}));
}

TEST_CASE("in place of the middleman, a node that has slept through a break hears of it from the other end") {
  watched_list s{true};
  const auto at_server = s.serve_a_watcher();
  s.w.pause("near", true);
  s.cut();
  s.w.run_for(10'000);
  REQUIRE(at_server.saw("down"));
  REQUIRE_FALSE(s.client.saw("down"));
  s.w.pause("near", false);
  s.w.run_for(10'000);
  CHECK(s.client.saw("down"));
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

#if __has_include(<caf/typed_stream.hpp>)
namespace {

using source_actor = caf::typed_actor<caf::result<caf::stream>(caf::open_atom, bool)>;

source_actor::behavior_type numbers(source_actor::pointer self) {
  return {[self](caf::open_atom, bool has_bad_item) {
    const auto item = [has_bad_item](std::int64_t i) {
      return has_bad_item && i == 50 ? caf::make_message(shop::local_only{}) : caf::make_message(i);
    };
    auto items = self->make_observable().interval(std::chrono::milliseconds{10}).take(200).map(item);
    return stream_of(self, std::move(items), std::chrono::milliseconds{50}, 5);
  }};
}

using feed_actor = caf::typed_actor<caf::result<caf::stream>(caf::open_atom),
                                    caf::result<void>(caf::put_atom, std::int32_t, std::int32_t)>;

/// Emits so many texts of a size on request, each in a batch of its own. Then it tells the sender how many they were.
feed_actor::behavior_type feed(feed_actor::pointer self) {
  const auto items = std::make_shared<caf::flow::multicaster<std::string>>(self);
  return {[self, items](caf::open_atom) { return stream_of(self, items->as_observable(), std::chrono::seconds{1}, 1); },
          [self, items](caf::put_atom, std::int32_t count, std::int32_t size) {
            for (std::int32_t i = 0; i < count; ++i) items->push(std::string(static_cast<std::size_t>(size), 'x'));
            self->run_delayed(std::chrono::milliseconds{1}, [self, count, to = self->current_sender()] {
              compat::send(self, caf::actor_cast<sink_actor>(to), count);
            });
          }};
}

} // namespace
} // namespace handles_test

HANSE_PROTOCOL(handles_test::source_actor, "source/1.0")
HANSE_PROTOCOL(handles_test::feed_actor, "feed/1.0")

namespace handles_test {

TEST_CASE("a stream is complete and in order, or ends with an error") {
  enum { cut, bad_item, long_cut, crash, quit, quit_and_crash, mishaps };
  for (std::uint64_t run = 0; run < 8 * mishaps; ++run) {
    const auto seed = test::seed() + run;
    const auto mishap = run % mishaps;
#ifndef HANSE_HAS_ANON_MAIL
    if (mishap >= quit) continue; // CAF 0.19 itself completes the flows of an actor that quits
#endif
    INFO("seed ", seed, ", mishap ", mishap);
    seeded_random random{seed};
    std::int64_t count = 0;
    std::optional<caf::error> end;
    const bool replaces_middleman = random.below(2) == 0;
    two_sides s{seed, replaces_middleman};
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
    if (mishap == cut && replaces_middleman) CHECK(count == 200);
  }
}

namespace {

/// A reader with a large buffer. It writes down the items among its other messages.
struct fed_reader : two_sides {
  explicit fed_reader(bool replaces_middleman, std::uint64_t seed = test::seed())
      : two_sides(seed, replaces_middleman) {
    w.work_for("far");
    const feed_actor source = w.actors().spawn(feed);
    spawned.push_back(source.address());
    far = w["near"].remote<feed_actor>(w["far"].host(source)->id);
    w.work_for("near");
    reader.emplace(watcher());
    reader->run([this, items = *w.ask<caf::stream>(far, caf::open_atom_v)](caf::event_based_actor* self) {
      self->observe_as<std::string>(items, 10'000, 1)
          .do_on_error([this](const caf::error& why) { end = why; })
          .for_each([seen = reader->seen](const std::string&) { seen->emplace_back("item"); });
    });
    w.run_for(3000);
  }

  void ask_for(std::int32_t count, std::int32_t size) {
    reader->run([=, this](caf::event_based_actor* self) { compat::send(self, far, caf::put_atom_v, count, size); });
  }

  std::ptrdiff_t items() const { return std::ranges::count(*reader->seen, "item"); }

  feed_actor far;
  std::optional<observer> reader;
  caf::error end;
};

} // namespace

TEST_CASE("a stream takes as much as its reader demands, and a later message of its source does not overtake it") {
  for (const bool replaces_middleman : {false, true})
    for (const std::int32_t count : {3, 100, 5000}) {
      const std::int32_t size = count == 100 ? 100'000 : 10;
      INFO("in place of the middleman: ", replaces_middleman, ", items ", count);
      fed_reader s{replaces_middleman};
      s.ask_for(count, size);
      s.w.run_for(20'000);
      CHECK_FALSE(s.end);
      CHECK(s.items() == count);
      REQUIRE(std::ssize(*s.reader->seen) > 0);
      if (size == 10) CHECK(s.reader->seen->back() != "item"); // a link lets small messages pass large ones
    }
}

TEST_CASE("a cut ends an unreliable stream only if it has cost an item, even if no other follows") {
  std::size_t broken = 0;
  for (std::uint64_t run = 0; run < 30; ++run) {
    INFO("seed ", test::seed() + run);
    fed_reader s{false, test::seed() + run};
    s.ask_for(1, 10);
    s.w.run_for(20 + 3 * run);
    s.cut();
    s.w.run_for(20'000);
    if (s.end) {
      CHECK(s.items() == 0);
      ++broken;
    }
    s.ask_for(1, 10);
    const auto had_ended = static_cast<bool>(s.end);
    s.w.run_for(5000);
    CHECK(static_cast<bool>(s.end) == had_ended); // a hole would show now
  }
  CHECK(broken > 0);
}
#endif

} // namespace handles_test
