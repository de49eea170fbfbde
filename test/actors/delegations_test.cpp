// One signature for the messages of many engines, between whole nodes.
#include "actors/calculator.hpp"
#include "kit/delegated_batch.hpp"
#include "kit/seeds.hpp"

#include "hanse/actors/engine/body.hpp"
#include "hanse/lab/world/wiring.hpp"
#include "hanse/test/world.hpp"
#include "hanse/transport/router/router.hpp"

#include <algorithm>
#include <doctest/doctest.h>

namespace delegations_test {

using namespace hanse;
using hanse::test::world;

namespace {

void host(node& n, const key_pair& key) {
  REQUIRE(n.spawn_engine<calculator_actor, calculator_engine>({.key = key}));
}

/// Lets the node "a" send two messages in the name of `engine` to "b". Returns why "b" has dropped them, or nothing.
std::string speak_for(world& w, const delegation& engine, time_ms sent_ms) {
  envelope e;
  e.source = engine.engine;
  e.destination = w["b"].id();
  e.protocol = node_protocol();
  e.id = w.wall_ms() * 1000;
  e.sent_ms = sent_ms;
  e.body = shared_bytes{*encode_body(std::string{"ping"})};
  std::vector messages{e, e};
  ++messages.back().id;
  const auto& counters = w["b"].services().counters;
  auto before = counters.drops();
  const auto received = counters.received.value.load();
  w.wires().inject("a", "b", frame_kind::data, test::delegated_batch(w.key("node a"), messages, {engine}));
  w.run_for(1000);
  for (const auto& [reason, count] : counters.drops())
    if (count > before[reason]) return reason;
  REQUIRE(counters.received.value >= received + 2);
  return {};
}

void link_to_b(world& w, const std::string& node) {
  REQUIRE(w.ask<std::int32_t>(w[node].remote<calculator_actor>(w.key("at b").identity()), calc::add_atom_v, 1, 2));
}

} // namespace

TEST_CASE("the answers of many engines share signatures") {
  constexpr std::int32_t engines = 40;
  world w{test::seed()};
  const auto key = [&w](std::int32_t i) { return w.key("sum " + std::to_string(i)); };
  w.start("a", [&](node& n) {
    for (std::int32_t i = 0; i < engines; ++i) host(n, key(i));
  });
  w.start("b");
  w.run_for(5000);
  std::vector<test::reply<std::int32_t>> sums;
  std::size_t payloads = 0;
  w.wires().rewrite = [&payloads](const std::string& from, const std::string&, frame_kind kind, bytes& payload) {
    if (from != "a" || kind != frame_kind::data) return true;
    const auto is_answer = [](const envelope& m) { return m.kind == message_kind::reply; };
    if (std::ranges::any_of(test::messages_in(payload), is_answer)) ++payloads;
    return true;
  };
  w.pause("a", true); // so that the calls arrive together
  for (std::int32_t i = 0; i < engines; ++i)
    sums.push_back(w.call<std::int32_t>(w["b"].remote<calculator_actor>(key(i).identity()), calc::add_atom_v, i, 1));
  w.run_for(500);
  w.pause("a", false);
  w.run_for(5000);
  for (std::int32_t i = 0; i < engines; ++i) CHECK(sums[i]->value().value() == i + 1);
  CHECK(payloads <= engines / 4);
}

TEST_CASE("a node cannot speak for an engine that has left it") {
  world w{test::seed()};
  const auto& engine = w.key("engine");
  w.start("a", [&](node& n) { host(n, engine); });
  w.start("b", [&](node& n) { host(n, w.key("at b")); });
  w.run_for(5000);
  link_to_b(w, "a");
  const auto began_ms = w.wall_ms();
  const auto kept = delegate(engine, w["a"].id(), began_ms + ttl_default_ms + delegation_margin_ms);
  REQUIRE(speak_for(w, kept, w.wall_ms()) == "");

  SUBCASE("at once, where the engine's new advert is known") {
    w.start("c", [&](node& n) { host(n, engine); });
    w.run_for(5000);
    link_to_b(w, "c");
    CHECK(speak_for(w, kept, w.wall_ms()) == "not_hosted");
  }
  SUBCASE("after minutes, where it is not") {
    w.run_for(ttl_default_ms + delegation_margin_ms + clock_skew_max_ms);
    link_to_b(w, "a");
    CHECK(speak_for(w, kept, w.wall_ms()) == "wrong_signer");
    CHECK(speak_for(w, kept, began_ms + delegation_margin_ms) == "expired");
  }
}

} // namespace delegations_test
