// What an engine's author may rely on: valid input, who is calling, and errors that callers get as they were.
#include "actors/gauge.hpp"
#include "actors/two_nodes.hpp"

#include "hanse/actors/base/errors.hpp"

namespace engine_test {

using namespace hanse;

TEST_CASE("an argument that its type refuses never reaches a handler, and the caller gets its position") {
  node_fixture f;
  auto a = f.start("mem://a"), b = f.start("mem://b");
  auto hosted = b->spawn_engine<gauge_actor, gauge_engine>({.name = "gauge"});
  REQUIRE(hosted);
  REQUIRE(a->add(b->ticket()));
  auto remote = a->remote<gauge_actor>(hosted->id);
  CHECK(f.ask(remote, gauges::set_atom_v, percentage{99}).value() == 99);
  CHECK(f.ask(remote, gauges::limit_atom_v, std::string{"x"}, value_range{1, 3}).value() == 2);

  auto invariant = f.ask(remote, gauges::set_atom_v, percentage{-5000});
  REQUIRE_FALSE(invariant);
  CHECK(invariant.error() == errc::schema_mismatch);
  auto text = to_string(invariant.error());
  CHECK_MESSAGE(text.find("argument 2") != text.npos, text);
  CHECK_MESSAGE(text.find("percent") != text.npos, text);

  auto on_load = f.ask(remote, gauges::limit_atom_v, std::string{"x"}, value_range{3, 1});
  REQUIRE_FALSE(on_load);
  CHECK(on_load.error() == errc::schema_mismatch);
  CHECK_MESSAGE(to_string(on_load.error()).find("argument 3") != std::string::npos, to_string(on_load.error()));
}

TEST_CASE("a handler can find out which engine or node has called it") {
  node_fixture f;
  auto a = f.start("mem://a"), b = f.start("mem://b");
  auto gauge = b->spawn_engine<gauge_actor, gauge_engine>({.name = "gauge"});
  auto other = a->spawn_engine<calculator_actor, calculator_engine>({.name = "calculator"});
  REQUIRE(gauge);
  REQUIRE(other);
  REQUIRE(a->add(b->ticket()));
  using pair = std::tuple<identity, identity>;
  CHECK(f.ask(a->remote<gauge_actor>(gauge->id), gauges::who_atom_v).value() == pair{a->id(), a->id()});
  CHECK(f.ask(a->remote<gauge_actor>(gauge->id, {}, other->id), gauges::who_atom_v).value() ==
        pair{other->id, a->id()});
  CHECK(f.ask(gauge->handle, gauges::who_atom_v).value() == pair{b->id(), b->id()}); // an actor that is no engine
}

TEST_CASE("a remote caller gets the same error as the engine returned, in the engine's own enum") {
  node_fixture f;
  auto a = f.start("mem://a"), b = f.start("mem://b");
  auto gauge = b->spawn_engine<gauge_actor, gauge_engine>({.name = "gauge"});
  REQUIRE(gauge);
  REQUIRE(a->add(b->ticket()));
  auto there = f.ask(a->remote<gauge_actor>(gauge->id), gauges::lock_atom_v, std::string{"for repair"});
  auto here = f.ask(gauge->handle, gauges::lock_atom_v, std::string{"for repair"});
  REQUIRE_FALSE(there);
  CHECK(there.error() == gauge_error::locked);
  CHECK(to_string(there.error()) == to_string(here.error()));
}

TEST_CASE("a message that is too large fails at once, and the error names the limit") {
  node_fixture f;
  auto a = f.start("mem://a"), b = f.start("mem://b");
  auto gauge = b->spawn_engine<gauge_actor, gauge_engine>({.name = "gauge"});
  REQUIRE(gauge);
  REQUIRE(a->add(b->ticket()));
  auto large = f.ask(a->remote<gauge_actor>(gauge->id), gauges::lock_atom_v, std::string(message_size_max, 'x'));
  REQUIRE_FALSE(large);
  CHECK(large.error() == errc::too_long);
  CHECK(to_string(large.error()).find(std::to_string(message_size_max)) != std::string::npos);
}

TEST_CASE("the options of a handle also apply to engines on the same node") {
  node_fixture f;
  auto a = f.start("mem://a");
  auto gauge = a->spawn_engine<gauge_actor, gauge_engine>({.name = "gauge"});
  REQUIRE(gauge);
  auto traced = f.ask(a->remote<gauge_actor>(gauge->id, {.traced = true}), gauges::set_atom_v, percentage{7});
  REQUIRE_MESSAGE(traced, to_string(traced.error()));
  CHECK(*traced == 7);
  CHECK(a->services().newest_traces(1).size() == 1);
  auto newer = f.ask(a->remote<gauge_actor>(gauge->id, {.protocol = protocol_id{"gauge", 2, 0}}), gauges::set_atom_v,
                     percentage{7});
  REQUIRE_FALSE(newer);
  CHECK(newer.error() == errc::unsupported_version);
}

namespace {

/// Answers each addition with the work of a new engine.
struct parent_engine {
  parent_engine(calculator_actor::pointer self, engine_context context) : inner(self), context(std::move(context)) {}

  calculator_actor::behavior_type make_behavior() {
    return {
        [this](calc::add_atom x, std::int32_t a, std::int32_t b) -> caf::result<std::int32_t> {
          auto child = context.spawn_engine<calculator_actor, calculator_engine>({.name = "child"});
          if (!child) return to_caf(child.error());
          children.push_back(child->id);
          return inner.self->delegate(child->handle, x, a, b);
        },
        [this](calc::stats_atom) {
          return calculator_stats{0, to_string(children.back())};
        },
        [](calc::note_atom, const std::string&) {},
        [](calc::fail_atom) {},
        [](calc::never_atom) {},
        [](calc::quit_atom) {},
    };
  }

  calculator_engine inner;
  engine_context context;
  std::vector<identity> children;
};

} // namespace

TEST_CASE("an engine can start other engines without waiting, even if all actors share one thread") {
  node_fixture f;
  node_fixture::config one;
  one.set("caf.scheduler.max-threads", 1);
  caf::actor_system system{one};
  auto a = f.start("tls://127.0.0.1:0");
  auto b = node::start(system, f.options_at("tls://127.0.0.1:0"));
  REQUIRE(b);
  auto parent = (*b)->spawn_engine<calculator_actor, parent_engine>({.name = "parent"});
  REQUIRE(parent);
  REQUIRE(a->add((*b)->ticket()));
  auto sum = f.ask(a->remote<calculator_actor>(parent->id), calc::add_atom_v, 40, 2);
  REQUIRE_MESSAGE(sum, to_string(sum.error()));
  CHECK(*sum == 42);
  auto child = identity::parse(f.ask(parent->handle, calc::stats_atom_v)->last);
  REQUIRE(child);
  CHECK(f.ask(a->remote<calculator_actor>(*child), calc::add_atom_v, 1, 2).value() == 3);
}

TEST_CASE("a call that waits fails at once inside of an actor") {
  node_fixture f;
  auto a = f.start("mem://a");
  std::promise<errc> outcome;
  f.system.spawn([&](caf::event_based_actor*) {
    outcome.set_value(a->spawn_engine<calculator_actor, calculator_engine>({}).code());
  });
  CHECK(outcome.get_future().get() == errc::permission_denied);
}

TEST_CASE("an actor can make a call that waits in the background, and continues with its result") {
  node_fixture f;
  auto a = f.start("mem://a");
  REQUIRE(a->spawn_engine<calculator_actor, calculator_engine>({}));
  std::promise<std::size_t> outcome;
  f.system.spawn([&](caf::event_based_actor* self) -> caf::behavior {
    in_background(
        self, [&a] { return a->engines(); },
        [&outcome](const expected<std::vector<engine_info>>& all) { outcome.set_value(all ? all->size() : 0); });
    return {[](int) {}};
  });
  CHECK(outcome.get_future().get() == 1);
}

TEST_CASE("a short address is enough to reach an engine on an unknown node") {
  node_fixture f;
  auto a = f.start("tls://127.0.0.1:0"), b = f.start("tls://127.0.0.1:0");
  auto gauge = b->spawn_engine<gauge_actor, gauge_engine>({.name = "gauge"});
  REQUIRE(gauge);
  const auto address = b->address_of(gauge->id);
  REQUIRE(address);
  CHECK(address->size() <= 200);
  auto remote = a->connect<gauge_actor>(*address);
  REQUIRE(remote);
  auto set = f.ask(*remote, gauges::set_atom_v, percentage{12});
  REQUIRE_MESSAGE(set, to_string(set.error()));
  CHECK(*set == 12);
  CHECK_FALSE(a->connect<gauge_actor>("hengine1nonsense"));
}

TEST_CASE("a handle with options follows an engine that moves to another node and back") {
  node_fixture f;
  auto a = f.start("mem://a"), b = f.start("mem://b");
  REQUIRE(a->add(b->ticket()));
  REQUIRE(b->add(a->ticket()));
  auto here = a->spawn_engine<calculator_actor, calculator_engine>({.name = "mover"});
  REQUIRE(here);
  auto handle = a->remote<calculator_actor>(here->id, {.traced = true});
  CHECK(f.ask(handle, calc::add_atom_v, 1, 1).value() == 2);
  std::array<node*, 3> way{a.get(), b.get(), a.get()};
  for (std::size_t i = 1; i < way.size(); ++i) {
    auto entry = way[i - 1]->release(here->id, true);
    REQUIRE(entry);
    REQUIRE(way[i]->spawn_engine<calculator_actor, calculator_engine>(
        {.name = entry->name, .key = entry->key, .advert_version = entry->advert_version}));
    auto sum = f.ask(handle, calc::add_atom_v, 1, static_cast<std::int32_t>(i));
    REQUIRE_MESSAGE(sum, to_string(sum.error()));
    CHECK(*sum == static_cast<std::int32_t>(i) + 1);
  }
}

namespace {

/// Throws when it is told to fail.
struct fragile_engine : calculator_engine {
  using calculator_engine::calculator_engine;
  calculator_actor::behavior_type make_behavior() {
    return {
        [this](calc::add_atom, std::int32_t a, std::int32_t b) {
          ++stats.additions;
          return a + b;
        },
        [this](calc::stats_atom) { return stats; },
        [](calc::note_atom, const std::string&) {},
        [](calc::fail_atom) -> caf::result<void> { throw std::runtime_error{"out of paper"}; },
        [](calc::never_atom) {},
        [](calc::quit_atom) {},
    };
  }
};

} // namespace

TEST_CASE("a supervised engine restarts after an exception, and its monitors get the reason when it fails too often") {
  node_fixture f;
  auto a = f.start("mem://a"), b = f.start("mem://b");
  REQUIRE(a->add(b->ticket()));
  auto engine = b->supervise_engine<calculator_actor, fragile_engine>(1, {.name = "fragile"});
  REQUIRE(engine);
  auto remote = a->remote<calculator_actor>(engine->id);
  auto reason = std::make_shared<std::promise<std::string>>();
  compat::on_termination(remote, [reason](const caf::error& why) { reason->set_value(to_string(why)); });
  REQUIRE(f.ask(remote, calc::add_atom_v, 1, 1));
  CHECK_FALSE(f.ask(remote, calc::fail_atom_v));
  CHECK(f.eventually([&] { return static_cast<bool>(f.ask(remote, calc::add_atom_v, 1, 1)); }));
  CHECK(f.ask(remote, calc::stats_atom_v)->additions == 1); // a new life
  CHECK_FALSE(f.ask(remote, calc::fail_atom_v));
  auto told = reason->get_future();
  REQUIRE(told.wait_for(std::chrono::seconds{30}) == std::future_status::ready);
  const auto text = told.get();
  CHECK_MESSAGE(text.find("out of paper") != text.npos, text);
}

namespace {

/// Counts the calculators that it hears of.
struct watching_engine {
  watching_engine(gauge_actor::pointer self, engine_context context, std::atomic<int>* known) : inner(self) {
    const auto done = context.discover(self, "calculator/1", [known](const engine_news& news) {
      *known += static_cast<int>(news.come.size()) - static_cast<int>(news.gone.size());
    });
    if (!done) *known = -1000;
  }
  gauge_actor::behavior_type make_behavior() { return inner.make_behavior(); }
  gauge_engine inner;
};

} // namespace

TEST_CASE("an engine is told when engines with a certain protocol start, end or lose their link") {
  node_fixture f;
  std::atomic<int> known{0};
  auto a = f.start("mem://a"), b = f.start("mem://b");
  REQUIRE(a->add(b->ticket()));
  REQUIRE(a->spawn_engine<gauge_actor, watching_engine>({}, &known));
  auto first = b->spawn_engine<calculator_actor, calculator_engine>({});
  REQUIRE(a->spawn_engine<calculator_actor, calculator_engine>({}));
  REQUIRE(b->spawn_engine<calculator_actor, calculator_engine>({}));
  REQUIRE(b->spawn_engine<gauge_actor, gauge_engine>({}));
  CHECK(f.eventually([&] { return known == 3; }));
  compat::anon_send(first->handle, calc::quit_atom_v);
  CHECK(f.eventually([&] { return known == 2; }));
  b->stop();
  CHECK(f.eventually([&] { return known == 1; }));
}

TEST_CASE("the receiver of a handle can call the actor behind it, on any node") {
  node_fixture f;
  auto a = f.start("mem://a"), b = f.start("mem://b"), c = f.start("mem://c");
  for (auto* n : {a.get(), c.get()}) REQUIRE(n->add(b->ticket()));
  REQUIRE(a->add(c->ticket()));
  auto gauge = b->spawn_engine<gauge_actor, gauge_engine>({.name = "gauge"});
  auto worker = c->spawn_engine<operator_actor, operator_engine>({.name = "operator"});
  REQUIRE(gauge);
  REQUIRE(worker);
  const auto far = a->remote<gauge_actor>(gauge->id);
  REQUIRE(f.ask(far, gauges::set_atom_v, percentage{1}));
  const auto there = a->remote<operator_actor>(worker->id);
  auto set = f.ask(there, gauges::call_atom_v, far, percentage{42});
  REQUIRE_MESSAGE(set, to_string(set.error()));
  CHECK(*set == 42);
  // An actor that is no engine is reached by a reference.
  const auto near = caf::actor_cast<gauge_actor>(f.system.spawn<gauge_actor::stateful_impl<gauge_engine>>());
  set = f.ask(there, gauges::call_atom_v, near, percentage{43});
  REQUIRE_MESSAGE(set, to_string(set.error()));
  CHECK(*set == 43);
  CHECK(a->local_engines()->empty());
}

} // namespace engine_test
