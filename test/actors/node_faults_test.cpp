// What goes wrong between nodes: engines and nodes that go away, moves, forgeries, wrong peers.
#include "actors/two_nodes.hpp"

#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/engine/proxies.hpp"
#include "hanse/actors/store/database.hpp"
#include "hanse/actors/transport/link_shell.hpp"
#include "hanse/lab/world/forgeries.hpp"
#include "hanse/transport/router/send_windows.hpp"

namespace node_faults_test {

using namespace hanse;

namespace {

/// Watches an actor as CAF users do, and remembers that it went down.
std::shared_ptr<std::atomic<bool>> watch(caf::actor_system& system, const calculator_actor& handle) {
  auto down = std::make_shared<std::atomic<bool>>(false);
  compat::on_termination(handle, [down](const caf::error&) { *down = true; });
  (void)system;
  return down;
}

std::uint64_t wall_clock_us() {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  return static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::microseconds>(now).count());
}

/// Blocks in its first call until it is told to go on.
struct busy_engine : calculator_engine {
  busy_engine(calculator_actor::pointer self, std::shared_future<void> go_on)
      : calculator_engine(self), go_on(std::move(go_on)) {}

  calculator_actor::behavior_type make_behavior() {
    go_on.wait();
    return calculator_engine::make_behavior();
  }

  std::shared_future<void> go_on;
};

/// Two nodes. The engine on `b` handles nothing until `finished` is set.
struct busy_pair : node_fixture {
  std::unique_ptr<node> a = start("tls://127.0.0.1:0"), b = start("tls://127.0.0.1:0");
  std::promise<void> finished;
  calculator_actor remote;

  busy_pair() {
    const auto hosted = b->spawn_engine<calculator_actor, busy_engine>({}, finished.get_future().share());
    REQUIRE(hosted);
    REQUIRE(a->add(b->ticket()));
    remote = a->remote<calculator_actor>(hosted->id);
  }
};

} // namespace

TEST_CASE("a remote handle is down after its engine has ended") {
  node_fixture f;
  auto a = f.start("mem://a"), b = f.start("mem://b");
  auto hosted = b->spawn_engine<calculator_actor, calculator_engine>({});
  REQUIRE(hosted);
  REQUIRE(a->add(b->ticket()));
  auto remote = a->remote<calculator_actor>(hosted->id);
  REQUIRE(f.ask(remote, calc::add_atom_v, 1, 2));
  auto down = watch(f.system, remote);
  compat::anon_send(hosted->handle, calc::quit_atom_v);
  CHECK(f.eventually([&] { return down->load(); }));
}

TEST_CASE("a remote handle is down after its node has gone, and its open requests fail") {
  node_fixture f;
  auto a = f.start("tls://127.0.0.1:0"), b = f.start("tls://127.0.0.1:0");
  auto hosted = b->spawn_engine<calculator_actor, calculator_engine>({});
  REQUIRE(hosted);
  REQUIRE(a->add(b->ticket()));
  auto remote = a->remote<calculator_actor>(hosted->id);
  REQUIRE(f.ask(remote, calc::add_atom_v, 1, 2));
  auto down = watch(f.system, remote);
  std::promise<caf::error> failure;
  f.system.spawn([&, remote](caf::event_based_actor* self) {
    compat::request(self, remote, caf::infinite, calc::never_atom_v)
        .then([&] { failure.set_value({}); }, [&](const caf::error& why) { failure.set_value(why); });
  });
  CHECK(f.eventually([&] { return b->services().counters.delivered.value.load() >= 2; }));
  b->stop();
  auto answered = failure.get_future();
  REQUIRE(answered.wait_for(std::chrono::seconds{30}) == std::future_status::ready);
  CHECK(static_cast<bool>(answered.get()));
  CHECK(f.eventually([&] { return down->load(); }));
}

TEST_CASE("an engine that moves with its key can be reached at the same address") {
  node_fixture f;
  auto a = f.start("mem://a"), b = f.start("mem://b"), c = f.start("mem://c");
  auto hosted = b->spawn_engine<calculator_actor, calculator_engine>({.name = "mover"});
  REQUIRE(hosted);
  REQUIRE(a->add(b->ticket()));
  REQUIRE(a->add(c->ticket()));
  REQUIRE(b->add(c->ticket()));
  auto remote = a->remote<calculator_actor>(hosted->id);
  REQUIRE(f.ask(remote, calc::add_atom_v, 1, 2));
  auto entry = b->release(hosted->id, true);
  REQUIRE(entry);
  auto moved = c->spawn_engine<calculator_actor, calculator_engine>(
      {.name = entry->name, .key = entry->key, .advert_version = entry->advert_version});
  REQUIRE(moved);
  CHECK(moved->id == hosted->id);
  for (int i = 0; i < 5; ++i) {
    auto sum = f.ask(remote, calc::add_atom_v, i, 2);
    REQUIRE_MESSAGE(sum, to_string(sum.error()));
    CHECK(*sum == i + 2);
  }
  CHECK(f.ask(moved->handle, calc::stats_atom_v)->additions == 5);
}

TEST_CASE("broken signatures, replays and impostors are refused and counted, and honest messages still arrive") {
  node_fixture f;
  auto a = f.start("tls://127.0.0.1:0"), b = f.start("tls://127.0.0.1:0");
  auto hosted = b->spawn_engine<calculator_actor, calculator_engine>({});
  REQUIRE(hosted);
  REQUIRE(a->add(b->ticket()));
  auto remote = a->remote<calculator_actor>(hosted->id);
  REQUIRE(f.ask(remote, calc::add_atom_v, 1, 2));
  REQUIRE(test::forge_messages(*a, hosted->id, "broken_signature", 3));
  CHECK(f.eventually([&] { return f.drops(*b, errc::bad_signature) == 3; }));
  REQUIRE(test::forge_messages(*a, hosted->id, "replay", 3));
  CHECK(f.eventually([&] { return f.drops(*b, errc::replayed) == 3; }));
  REQUIRE(test::forge_messages(*a, hosted->id, "impostor", 3));
  CHECK(f.eventually([&] { return f.drops(*b, errc::not_hosted) == 3; }));
  REQUIRE(test::forge_messages(*a, hosted->id, "impostor", 2,
                               hosted->id)); // claims to be an engine whose key it does not have
  CHECK(f.eventually([&] { return f.drops(*b, errc::bad_signature) == 5; }));
  CHECK(f.eventually([&] { return b->peers()->at(0).reputation <= -100; })); // two payloads at least
  CHECK(static_cast<bool>(f.ask(remote, calc::add_atom_v, 2, 2)));
  CHECK(f.ask(remote, calc::stats_atom_v)->additions == 2);
}

TEST_CASE("a node with another identity at an address is refused and reported") {
  node_fixture f;
  auto b = f.start("tls://127.0.0.1:0");
  // A ticket that says somebody else is where b listens.
  system_random random;
  auto other = key_pair::generate(random);
  node_advert lie{other.identity(), 1, b->advert().addresses, {}, "liar"};
  std::atomic<int> reports{0};
  node_options o;
  o.log = log_level::error;
  o.sink = [&](log_level, std::string_view event, const log_fields& fields) {
    for (auto& [key, value] : fields)
      if (key == "reason" && value.find("wrong_peer") != std::string::npos && event.find("log") == event.npos)
        ++reports;
  };
  auto a = f.start("tls://127.0.0.1:0", std::move(o));
  REQUIRE(a->add(to_ticket(sign(lie, other))));
  CHECK(f.eventually([&] { return reports.load() > 0; }));
  auto peers = a->peers();
  REQUIRE(peers);
  for (auto& p : *peers) CHECK_FALSE(p.connected);
}

TEST_CASE("a node with a busy engine goes on reading its link, and finally answers every call") {
  std::atomic<int> links_closed{0};
  node_fixture f;
  node_options o;
  o.log = log_level::info;
  o.sink = [&links_closed](log_level, std::string_view event, const log_fields&) {
    if (event == "link_closed") ++links_closed;
  };
  auto a = f.start("tls://127.0.0.1:0"), b = f.start("tls://127.0.0.1:0", std::move(o));
  std::promise<void> finished;
  auto hosted = b->spawn_engine<calculator_actor, busy_engine>({}, finished.get_future().share());
  REQUIRE(hosted);
  REQUIRE(a->add(b->ticket()));
  auto remote = a->remote<calculator_actor>(hosted->id);
  constexpr int calls = 40;
  constexpr std::size_t call_size = 512 * 1024;
  std::atomic<int> answered{0}, failed{0};
  f.system.spawn([&, remote](caf::event_based_actor* self) {
    for (int i = 0; i < calls; ++i)
      compat::request(self, remote, caf::infinite, calc::note_atom_v, std::string(call_size, 'x'))
          .then([&] { ++answered; }, [&](const caf::error&) { ++failed; });
  });
  static_assert(calls * call_size > link_under_way_max);
  REQUIRE(f.eventually([&] { return b->services().counters.delivered.value >= std::uint64_t{calls}; }));
  finished.set_value();
  CHECK(f.eventually([&] { return answered + failed == calls; }));
  CHECK(answered == calls);
  CHECK(links_closed == 0);
}

TEST_CASE("one-way messages that a busy engine has not handled count as open, however small they are") {
  busy_pair f;
  const auto gateway = f.b->local_engines()->at(0).gateway.as<caf::strong_actor_ptr>();
  CHECK(open_requests(gateway) == 0);
  compat::anon_send(f.remote, calc::note_atom_v, std::string{"small"});
  CHECK(f.eventually([&] { return open_requests(gateway) > 0; }));
  f.finished.set_value();
  CHECK(f.eventually([&] { return open_requests(gateway) == 0; }));
}

TEST_CASE("small one-way messages that pile up at a busy engine wait at their sender, and none is lost") {
  constexpr std::size_t size = 8192, window = internal::one_way_share_bytes / 2 / size;
  busy_pair f;
  const auto idle = f.b->spawn_engine<calculator_actor, calculator_engine>({});
  const caf::scoped_actor self{f.system};
  const auto& delivered = f.b->services().counters.delivered.value;
  REQUIRE(f.ask(f.a->remote<calculator_actor>(idle->id), calc::add_atom_v, 1, 2));
  for (std::size_t i = 0; i < 2 * window; ++i)
    compat::send(self.ptr(), f.remote, calc::note_atom_v, std::string(size, 'x'));
  CHECK(f.eventually([&] { return delivered >= window * 9 / 10; }));
  CHECK(f.ask(f.a->remote<calculator_actor>(idle->id), calc::add_atom_v, 1, 2));
  CHECK(delivered < window * 11 / 10);
  f.finished.set_value();
  CHECK(f.eventually([&] { return delivered >= 2 * window; }));
}

TEST_CASE("large messages that share a link with small requests go on with each receipt") {
  std::string address;
  SUBCASE("over TLS") {
    address = "tls://127.0.0.1:0";
  }
  SUBCASE("in memory") {
    address = "mem://b";
  }
  constexpr int count = 100; // too many for the link's timer to move them on
  node_fixture f;
  auto tuning = std::make_shared<node_tuning>();
  tuning->environment.now_us = [stopped = wall_clock_us()] { return stopped; }; // so no receipt becomes overdue
  node_options o;
  o.tuning = tuning;
  auto a = f.start("", std::move(o)), b = f.start(address);
  auto bulk = b->spawn_engine<calculator_actor, calculator_engine>({}),
       quick = b->spawn_engine<calculator_actor, calculator_engine>({});
  REQUIRE(a->add(b->ticket()));
  const std::string large(payload_target_min, 'x');
  REQUIRE(f.ask(a->remote<calculator_actor>(bulk->id), calc::note_atom_v, large));
  REQUIRE(f.ask(a->remote<calculator_actor>(quick->id), calc::note_atom_v, std::string{}));
  std::atomic<int> answered{0};
  f.system.spawn([&, remote = a->remote<calculator_actor>(bulk->id)](caf::event_based_actor* self) {
    for (int i = 0; i < count; ++i)
      compat::request(self, remote, caf::infinite, calc::note_atom_v, large)
          .then([&] { ++answered; }, [](const caf::error&) {});
  });
  CHECK(f.eventually([&] { return answered == count; }));
}

TEST_CASE("the log shows a limited number of lines of one event, and later how many are missing") {
  std::atomic<std::uint64_t> now_us{wall_clock_us()};
  std::vector<log_fields> lines;
  node_fixture f;
  node_options o;
  o.log = log_level::warning;
  o.sink = [&lines](log_level, std::string_view event, const log_fields& fields) {
    if (event == "noise") lines.push_back(fields);
  };
  const auto tuning = std::make_shared<node_tuning>();
  tuning->environment.now_us = [&now_us] { return now_us.load(); };
  o.tuning = tuning;
  auto node = f.start("mem://a", std::move(o));
  for (int i = 0; i < 1000; ++i) node->services().log(log_level::warning, "noise");
  CHECK(lines.size() == log_lines_max);
  now_us += 1000 * log_window_ms;
  node->services().log(log_level::warning, "noise");
  CHECK(lines.back() == log_fields{{"not_shown", std::to_string(1000 - log_lines_max)}});
}

TEST_CASE("after simultaneous dials, one link remains and works in both directions") {
  node_fixture f;
  for (int round = 0; round < 5; ++round) {
    auto a = f.start("tls://127.0.0.1:0"), b = f.start("tls://127.0.0.1:0");
    auto on_a = a->spawn_engine<calculator_actor, calculator_engine>({});
    auto on_b = b->spawn_engine<calculator_actor, calculator_engine>({});
    REQUIRE(a->add(b->ticket()));
    REQUIRE(b->add(a->ticket()));
    CHECK(static_cast<bool>(f.ask(a->remote<calculator_actor>(on_b->id), calc::add_atom_v, 1, 2)));
    CHECK(static_cast<bool>(f.ask(b->remote<calculator_actor>(on_a->id), calc::add_atom_v, 1, 2)));
    CHECK(f.eventually([&] { return a->services().counters.links->value() == 1; }));
    CHECK(f.eventually([&] { return b->services().counters.links->value() == 1; }));
  }
}

TEST_CASE("the versions of a node's adverts grow even if its clock is set back") {
  std::string directory = "/tmp/hanse-test-XXXXXX";
  REQUIRE(mkdtemp(directory.data()));
  node_options o;
  seeded_random random{11};
  o.key = key_pair::generate(random);
  o.data_dir = directory;
  const auto engine_key = key_pair::generate(random);
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  const std::uint64_t future = // what a clock that is an hour ahead would have made of it
      static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(now).count()) + 3'600'000;
  {
    auto db = database::open(directory + "/node.db");
    REQUIRE(db);
    advert_store earlier;
    advert_effects effects;
    REQUIRE(earlier.put(sign(node_advert{o.key->identity(), future, {{"mem://a", 1}}, {}, ""}, *o.key),
                        advert_origin::own, effects));
    REQUIRE(earlier.put(sign(engine_advert{engine_key.identity(), o.key->identity(), future, {}, ""}, engine_key),
                        advert_origin::own, effects));
    std::vector<record> records;
    for (auto& e : effects)
      if (auto* write = std::get_if<advert_persist>(&e))
        records.push_back({std::string{advert_table}, write->write.key, *write->write.value});
    REQUIRE(records.size() == 2);
    REQUIRE(db->write(records));
  }
  {
    node_fixture f;
    auto a = f.start("mem://a", o);
    CHECK(a->advert().version == future + 1);
    engine_options e;
    e.key = engine_key;
    REQUIRE(a->spawn_engine<calculator_actor, calculator_engine>(e));
    auto engines = a->engines();
    REQUIRE(engines);
    REQUIRE(engines->size() == 1);
    CHECK(engines->front().version == future + 1);
  }
  std::filesystem::remove_all(directory);
}

} // namespace node_faults_test
