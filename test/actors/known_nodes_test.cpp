// Whom an engine without a rule admits. test/cluster/python/known_nodes_test.py has the
// tests with processes.
#include "actors/calculator.hpp"
#include "kit/seeds.hpp"

#include "hanse/actors/hanse.hpp"
#include "hanse/actors/node_parts.hpp"
#include "hanse/test/world.hpp"

#include <doctest/doctest.h>

using asker_actor = caf::typed_actor<caf::result<std::int32_t>(caf::actor)>;
HANSE_PROTOCOL(asker_actor, "asker/1.0")

namespace known_nodes_test {

using namespace hanse;

namespace {

/// Lets the calculator that it is given add two numbers.
struct asker {
  explicit asker(asker_actor::pointer self) : self(self) {}

  asker_actor::behavior_type make_behavior() {
    return {[this](const caf::actor& calculator) {
      auto promise = self->make_response_promise<std::int32_t>();
      compat::request(self, calculator, caf::infinite, calc::add_atom_v, 1, 2)
          .then([promise](std::int32_t sum) mutable { promise.deliver(sum); },
                [promise](const caf::error& why) mutable { promise.deliver(why); });
      return promise;
    }};
  }

  asker_actor::pointer self;
};

/// A server with a calculator, and a stranger that has added the server. The server has never added the stranger.
struct server_and_stranger {
  explicit server_and_stranger(bool has_sessions = false) {
    w.allow_strangers();
    auto tuning = std::make_shared<node_tuning>();
    tuning->replaces_middleman = has_sessions;
    for (const auto* name : {"server", "stranger"}) w.start(name, {}, {.tuning = tuning, .lan = name});
    REQUIRE(w["stranger"].add(w["server"].ticket()));
    sums = w["server"].spawn_engine<calculator_actor, calculator_engine>({.name = "sums"}).value();
    w.run_for(2000);
  }

  static errc code_of(const caf::expected<std::int32_t>& sum) { return sum ? errc::none : to_hanse(sum.error()).code; }

  errc call(const identity& engine, const remote_options& how = {}) {
    return code_of(w.ask<std::int32_t>(w["stranger"].remote<calculator_actor>(engine, how), calc::add_atom_v, 1, 2));
  }

  bool is_listed() {
    w.run_for(2000);
    return std::ranges::count(w["stranger"].engines().value(), "sums", &engine_info::name) > 0;
  }

  identity open_asker_at(const std::string& node) {
    const auto id = w[node].spawn_engine<asker_actor, asker>({.callers = caller_set::anybody()}).value().id;
    w.run_for(2000);
    return id;
  }

  test::world w{test::seed()};
  hosted<calculator_actor> sums;
};

} // namespace

TEST_CASE("known nodes: a node may call and see an engine without a rule only while it is added") {
  for (const bool has_sessions : {false, true}) {
    CAPTURE(has_sessions);
    server_and_stranger s{has_sessions};
    CHECK(s.call(s.sums.id) == errc::permission_denied);
    CHECK(s.call(s.sums.id, {.reliable = true}) == errc::permission_denied);
    CHECK_FALSE(s.is_listed());
    CHECK(s.w["server"].forget(s.w["stranger"].id()).code() == errc::not_found);

    REQUIRE(s.w["server"].add(s.w["stranger"].ticket()));
    CHECK(s.is_listed());
    CHECK(s.call(s.sums.id) == errc::none);

    REQUIRE(s.w["server"].forget(s.w["stranger"].id()));
    CHECK(s.call(s.sums.id) == errc::permission_denied);
  }
}

TEST_CASE("known nodes: the one-way messages of a stranger reach no handler, also in a burst") {
  server_and_stranger s;
  const auto far = s.w["stranger"].remote<calculator_actor>(s.sums.id);
  s.w.actors().spawn([far](caf::event_based_actor* self) {
    for (int i = 0; i < 100; ++i) compat::send(self, far, calc::note_atom_v, std::string{"from a stranger"});
  });
  s.w.run_for(5000);
  CHECK(s.w.ask<calculator_stats>(s.sums.handle, calc::stats_atom_v).value().last.empty());
}

TEST_CASE("known nodes: passing a handle opens nothing, and a grant opens its handlers until the node is forgotten") {
  for (const bool has_sessions : {false, true}) {
    CAPTURE(has_sessions);
    server_and_stranger s{has_sessions};
    const auto other = s.w["server"].spawn_engine<calculator_actor, calculator_engine>({}).value().id;
    const auto far = s.w["server"].remote<asker_actor>(s.open_asker_at("stranger"));
    const auto call_back = [&] {
      return s.code_of(s.w.ask<std::int32_t>(far, caf::actor_cast<caf::actor>(s.sums.handle)));
    };
    CHECK(call_back() == errc::permission_denied);

    const engine_context sums{s.w["server"].core(), s.sums.id};
    CHECK(sums.grant(s.w["stranger"].id(), {"no_such_handler"}).code() == errc::bad_value);
    REQUIRE(sums.grant(s.w["stranger"].id(), {"add"}));
    CHECK(call_back() == errc::none);
    CHECK(s.call(other) == errc::permission_denied);
    const auto stats =
        s.w.ask<calculator_stats>(s.w["stranger"].remote<calculator_actor>(s.sums.id), calc::stats_atom_v);
    REQUIRE_FALSE(stats);
    CHECK(to_hanse(stats.error()).code == errc::permission_denied);

    REQUIRE(s.w["server"].forget(s.w["stranger"].id()));
    CHECK(call_back() == errc::permission_denied);
  }
}

TEST_CASE("known nodes: a stated rule admits the supervisors, and no grant goes beyond it") {
  server_and_stranger s;
  const auto stranger = s.w["stranger"].id();
  const auto spawn = [&s](engine_options options) {
    return s.w["server"].spawn_engine<calculator_actor, calculator_engine>(std::move(options)).value().id;
  };
  const auto closed = spawn({.callers = caller_set{}});
  const auto supervised = spawn({.supervisors = {stranger}, .callers = caller_set{}});
  REQUIRE(engine_context{s.w["server"].core(), closed}.grant(stranger, {"add"}));
  s.w.run_for(2000);
  CHECK(s.call(closed) == errc::permission_denied);
  CHECK(s.call(supervised) == errc::none);
}

TEST_CASE("known nodes: a stranger cannot make an open engine call one that has no rule") {
  server_and_stranger s;
  const auto desk = s.w["stranger"].remote<asker_actor>(s.open_asker_at("server"));
  const auto target = s.w["stranger"].remote<calculator_actor>(s.sums.id);
  CHECK(s.code_of(s.w.ask<std::int32_t>(desk, caf::actor_cast<caf::actor>(target))) == errc::permission_denied);
  CHECK(s.w.ask<calculator_stats>(s.sums.handle, calc::stats_atom_v).value().additions == 0);
}

TEST_CASE("known nodes: the nodes of a world know each other, even if they were never introduced") {
  test::world w{test::seed()};
  for (const auto* name : {"one", "other"}) w.start(name, {}, {.lan = name});
  REQUIRE(w["other"].add(w["one"].ticket()));
  const auto sums = w["one"].spawn_engine<calculator_actor, calculator_engine>({}).value().id;
  w.run_for(2000);
  CHECK(w.ask<std::int32_t>(w["other"].remote<calculator_actor>(sums), calc::add_atom_v, 1, 2) == 3);
}

TEST_CASE(
    "known nodes: all members of a private domain with an overlay see an engine that serves it, and no stranger") {
  test::world w{test::seed()};
  w.allow_strangers();
  const auto start = [&w](const std::string& name) -> node& { return w.start(name, {}, {.lan = name}); };
  domain_config lab;
  lab.domain = w.key("lab").identity();
  lab.version = 1;
  lab.stack.dissemination.id = {"plumtree", 1, 0};
  lab.introducers = {make_introducer(start("owner").core()->advert)};
  const enrolment invited{sign(lab, w.key("lab")), {make_psk(w.random())}, "", ""};
  REQUIRE(w["owner"].parts()->domains->enter(invited));
  std::vector<std::string> members;
  const auto join = [&](const std::string& name) {
    auto& domains = *start(name).parts()->domains;
    REQUIRE(domains.enter(invited));
    REQUIRE(domains.await_members(lab.domain, members.size() + 1, 60'000));
  };
  for (int i = 0; i < 20; ++i) join(members.emplace_back("member" + std::to_string(i)));
  REQUIRE(start("stranger").add(w["member1"].ticket()));
  w.run_for(600'000); // the members drop the links that the overlay does not need

  auto& host = w["member0"];
  const auto only_owner = caller_set::only({w["owner"].id()});
  REQUIRE(host.spawn_engine<calculator_actor, calculator_engine>({.name = "sums", .serves = {lab.domain}}));
  REQUIRE(host.spawn_engine<calculator_actor, calculator_engine>({.name = "secret", .callers = only_owner}));
  join(members.emplace_back("latecomer"));
  w.run_for(10'000);

  const auto sees = [&w](const std::string& node, const char* name) {
    return std::ranges::count(w[node].engines().value(), name, &engine_info::name) > 0;
  };
  CHECK(std::ranges::count(host.peers().value(), true, &peer_info::connected) < 15);
  for (const auto& member : members) {
    CAPTURE(member);
    CHECK(sees(member, "sums"));
    CHECK(sees(member, "secret") == (member == "member0"));
  }
  CHECK_FALSE(sees("stranger", "sums"));
}

} // namespace known_nodes_test
