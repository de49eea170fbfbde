// The faults of the world that need more than its network: of commits, clocks and single messages.
#include "actors/gauge.hpp"
#include "kit/seeds.hpp"

#include "hanse/actors/node_parts.hpp"
#include "hanse/lab/faults/clock_faults.hpp"
#include "hanse/lab/faults/crash_faults.hpp"
#include "hanse/lab/faults/disk_faults.hpp"
#include "hanse/lab/world/world_stage.hpp"
#include "hanse/protocols/wire/unsigned_batch.hpp"
#include "hanse/test/world.hpp"

#include <doctest/doctest.h>

namespace world_faults_test {

using namespace hanse;
using hanse::test::sighting;
using hanse::test::world;

namespace {

test::reply<void> write_note(world& w, const std::string& node) {
  return w.call<void>(w[node].core()->store, write_atom_v,
                      std::vector<record>{{"notes", to_bytes("k"), to_bytes("v")}});
}

bool has_note(world& w, const std::string& node) {
  return !w.disk_of(node).load("notes")->empty();
}

} // namespace

TEST_CASE("test kit: a node knows of a peer's wrong clock as soon as their link is up") {
  world w{hanse::test::seed()};
  w.set_clock("b", 180'000);
  for (const auto* name : {"a", "b"}) w.start(name);
  REQUIRE(w["a"].add(w["b"].ticket()));
  REQUIRE(w.run_until([&] { return w["a"].peers()->at(0).connected; }));
  w.run_for(100);
  CHECK(w["a"].peers()->at(0).load.clock_ahead_ms > 179'000);
}

TEST_CASE("test kit: a commit takes its time, and a crash meanwhile loses it") {
  world w{hanse::test::seed()};
  w.start("a");
  w.set_commit_time("a", 300, 300);
  w.run_for(5000);
  const auto written = write_note(w, "a");
  w.run_for(299);
  CHECK_FALSE(written->has_value());
  SUBCASE("without a crash") {
    w.run_for(2);
    REQUIRE(written->has_value());
    CHECK(**written);
    CHECK(has_note(w, "a"));
  }
  SUBCASE("with a crash") {
    w.crash("a");
    w.restart("a");
    w.run_for(5000);
    CHECK_FALSE(has_note(w, "a"));
  }
}

TEST_CASE("test kit: a node crashes or its disk fails at a commit, and it restarts later") {
  for (const auto& [fault, is_kept] : {std::pair{sim::action{0, sim::crash_fault{.down_ms = 1000}}, false},
                                       {{0, sim::crash_fault{.down_ms = 1000, .point = {.is_written = true}}}, true},
                                       {{0, sim::disk_error_fault{.down_ms = 1000}}, false}}) {
    world w{hanse::test::seed()};
    w.start("a");
    w.run_for(5000);
    test::world_stage stage{w, {"a"}};
    stage.runner.strike(fault);
    write_note(w, "a");
    w.run_for(500);
    CHECK_FALSE(w.is_up("a"));
    w.run_for(1000);
    CHECK(w.is_up("a"));
    CHECK(has_note(w, "a") == is_kept);
    CHECK(stage.happened() == sim::counts{{std::string{fault.name()}, 1}});
  }
}

TEST_CASE("test kit: a clock that has jumped is right again when the faults end") {
  world w{hanse::test::seed()};
  w.start("a");
  w.start("b");
  test::world_stage stage{w, {"a", "b"}};
  const auto ahead_ms = [&w] { return w["a"].services().now_ms() - w["b"].services().now_ms(); };
  stage.runner.strike({0, sim::clock_jump_fault{.by_ms = 60'000}});
  w.run_for(1000);
  CHECK(ahead_ms() == 60'000);
  stage.runner.heal();
  CHECK(ahead_ms() == 0);
}

TEST_CASE("test kit: an observer sees where a message is sent, lost and received") {
  world w{hanse::test::seed()};
  std::vector<std::string> seen;
  w.observe([&seen](const sighting& s) {
    const std::array verbs{" sent to ", " received from ", " lost to ", " refused "};
    if (s.message.kind == message_kind::ask && s.message.protocol.name == "calculator")
      seen.push_back(std::string{s.node} + verbs[static_cast<std::size_t>(s.what)] + std::string{s.peer});
  });
  w.start("a", [&w](node& n) { REQUIRE(n.spawn_engine<calculator_actor, calculator_engine>({.key = w.key("sum")})); });
  w.start("b");
  w.run_for(5000);
  const auto add = [&w] {
    return w.ask<std::int32_t>(w["b"].remote<calculator_actor>(w.key("sum").identity()), calc::add_atom_v, 1, 2);
  };
  CHECK(add());
  w.wires().disturb({.from = "b", .permille = 1000});
  CHECK_FALSE(add());
  CHECK(seen == std::vector<std::string>{"b sent to a", "a received from b", "b sent to a", "b lost to a"});
}

TEST_CASE("test kit: an observer sees each message of a burst") {
  world w{hanse::test::seed()};
  std::map<sighting::kind, std::set<message_id>> seen;
  w.observe([&seen](const sighting& s) {
    if (s.message.protocol.name == "calculator" && test::handler_of(s.message) == "add")
      seen[s.what].insert(s.message.id);
  });
  w.start("a", [&w](node& n) { REQUIRE(n.spawn_engine<calculator_actor, calculator_engine>({.key = w.key("sum")})); });
  w.start("b");
  w.run_for(5000);
  const auto sum = w["b"].remote<calculator_actor>(w.key("sum").identity());
  for (int i = 0; i < 5; ++i) compat::anon_send(sum, calc::add_atom_v, i, i);
  w.run_for(5000);
  CHECK(seen[sighting::kind::sent].size() == 5);
  CHECK(seen[sighting::kind::received] == seen[sighting::kind::sent]);
}

TEST_CASE("a link refuses a message to an engine whose signature was taken away") {
  world w{hanse::test::seed()};
  w.start("a", [&w](node& n) { REQUIRE(n.spawn_engine<calculator_actor, calculator_engine>({.key = w.key("sum")})); });
  w.start("b");
  w.run_for(5000);
  w.wires().rewrite = [](const std::string&, const std::string&, frame_kind, bytes& payload) {
    const auto opened = open(shared_bytes{payload});
    if (opened && opened->messages.back().protocol.name == "calculator")
      payload = pack_unsigned(std::array{message_burst{&opened->messages.back()}});
    return true;
  };
  CHECK_FALSE(w.ask<std::int32_t>(w["b"].remote<calculator_actor>(w.key("sum").identity()), calc::add_atom_v, 1, 2));
  CHECK(w["a"].services().counters.drops().at("bad_signature") == 1);
}

} // namespace world_faults_test
