// Nodes find engines by their identities alone. Here a network is large from 12 nodes on, so that the tests are quick.
#include "actors/scale/open_network.hpp"
#include "kit/seeds.hpp"

#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/base/post_queue.hpp"

#include <doctest/doctest.h>

namespace lookup_test {

using namespace hanse;
using test::open_network;

namespace {

constexpr std::uint64_t few_nodes = 12, usual_nodes = limit_settings{}.flooded_nodes;

bool knows(open_network& net, const std::string& name, const std::string& engine) {
  return net.at(name).why(net.w.key(engine).identity())->kind == destination_kind::engine;
}

/// Two newcomers at opposite ends of a large network. Neither has heard of the other.
struct far_apart : open_network {
  explicit far_apart(std::uint64_t seed = 1, bool has_one_operator = false)
      : open_network(seed, 1, few_nodes, test::usual_path, has_one_operator) {
    grow(30, 2);
    start("alice", {"n20"});
    start("bob", {"n29"});
    w.run_for(20'000);
    REQUIRE_FALSE(knows(*this, "alice", "bob/0"));
  }
};

struct of_one_operator : far_apart {
  of_one_operator() : far_apart(1, true) {}
};

/// Returns the options of a node that does not offer lookups.
node_options without_lookups() {
  auto tuning = std::make_shared<node_tuning>();
  tuning->share_adverts = false;
  return {.tuning = tuning};
}

} // namespace

TEST_CASE("after a tenth of a large network is replaced, calls by identity succeed, and no node keeps all adverts") {
  open_network net{test::seed(), 3, few_nodes};
  net.grow(50, 2);
  for (int i = 0; i < 5; ++i) net.vanish(net.any_node());
  for (int i = 0; i < 5; ++i) net.join(1);
  std::vector<test::reply<std::int32_t>> answers;
  for (int i = 0; i < 100; ++i) {
    const auto from = net.any_node();
    answers.push_back(net.call(from, net.any_engine()));
    net.w.run_for(100);
  }
  net.w.run_for(31'000);
  CHECK(std::ranges::count_if(answers, [](const auto& answer) { return *answer && **answer == 42; }) >= 99);
  net.w.run_for(700'000);
  std::size_t adverts = 0;
  for (const auto& name : net.names) adverts += net.adverts_at(name);
  CHECK(adverts / net.names.size() < 50 * 4 * 2 / 3);
}

TEST_CASE_FIXTURE(far_apart, "an engine is found after a move, and after its node has vanished") {
  REQUIRE(ask("alice", "bob/0") == 42);
  SUBCASE("the old node runs") {
    REQUIRE(at("bob").release(w.key("bob/0").identity(), true));
  }
  SUBCASE("the old node is gone") {
    vanish("bob");
    w.run_for(1000);
  }
  start("carol", {"n25"});
  host("carol", "bob/0");
  CHECK(ask("alice", "bob/0") == 42);
}

TEST_CASE_FIXTURE(far_apart, "an engine that has ended says so, and is found again when it runs elsewhere") {
  REQUIRE(at("bob").release(w.key("bob/0").identity(), false));
  w.run_for(10'000);
  CHECK(ask("alice", "bob/0").error() == errc::engine_down);
  host("n25", "bob/0");
  w.run_for(10'000);
  CHECK(ask("alice", "bob/0", {.reliable = true}) == 42);
}

TEST_CASE_FIXTURE(far_apart, "a call waits for an engine that starts later, and fails with no_route if none does") {
  const auto early = call("alice", "late");
  w.run_for(5000);
  host("bob", "late");
  REQUIRE(w.run_until([&] { return early->has_value(); }));
  CHECK(**early == 42);
  const auto began_ms = w.now_ms();
  CHECK(ask("alice", "nobody").error() == errc::no_route);
  CHECK(w.now_ms() - began_ms <= ttl_default_ms);
}

TEST_CASE_FIXTURE(far_apart, "the members of a group are looked up") {
  const auto group = make_composite(2, {{w.key("bob/0").identity(), 1}, {w.key("n28/0").identity(), 1}}).value();
  const auto id = identity_of(group);
  auto& carol = start("carol", {"n21"}, {.groups = {{id, group}}});
  CHECK(w.ask<std::int32_t>(carol.remote<doubler_actor>(id), std::int32_t{21}) == 42);
}

TEST_CASE_FIXTURE(far_apart,
                  "a closed engine is found by its callers, and others learn neither its name nor its protocol") {
  host("bob", "vault", {.callers = caller_set::only({w.key("alice").identity()})});
  w.run_for(10'000);
  CHECK(ask("n22", "vault").error() == errc::permission_denied);
  CHECK(ask("alice", "vault") == 42);
  for (const auto& name : names) {
    const auto engines = at(name).engines().value();
    CHECK((std::ranges::count(engines, "vault", &engine_info::name) > 0) == (name == "alice" || name == "bob"));
  }
}

TEST_CASE("a search does not name the identity, which may be that of a private domain") {
  open_network net{1, 1, usual_nodes};
  const auto secret = net.w.key("secret").identity();
  std::size_t asked = 0, named = 0;
  net.w.observe([&](const test::sighting& s) {
    if (s.message.protocol.name != "hanse.lookup") return;
    ++asked;
    named += as_text(s.message.body.view()).find(as_text(secret.wire())) != std::string_view::npos ? 1 : 0;
  });
  net.grow(6, 1);
  CHECK(net.ask("n5", "n0/0") == 42);
  CHECK(asked == 0); // a small network needs no lookups
  const auto began_ms = net.w.now_ms();
  CHECK(net.ask("n5", "secret").error() == errc::no_route);
  CHECK(net.w.now_ms() - began_ms < 4000);
  CHECK(asked > 0);
  CHECK(named == 0);
}

TEST_CASE("an engine that calls many unknown identities leaves the lookups of others alone") {
  open_network net{test::seed(), 1, few_nodes};
  net.grow(24, 2);
  net.start("alice", {"n20"});
  net.host("alice", "greedy");
  net.w.run_for(10'000);
  const auto greedy = net.w.key("greedy").identity();
  for (int i = 0; i < 900; ++i) {
    const auto nobody = net.w.key("nobody " + std::to_string(i)).identity();
    net.at("alice").core()->posts->add(note_to(greedy, nobody, {"doubler", 1, 0}, {}, 20'000), nullptr);
  }
  for (int i = 0; i < 8; ++i) {
    const auto engine = "late " + std::to_string(i);
    net.host("n" + std::to_string(i), engine);
    net.w.run_for(5000);
    CHECK(net.ask("alice", engine, {.ttl_ms = 5000}) == 42);
  }
}

TEST_CASE("an engine that keeps calling many unknown identities finds those that exist, and its searches are limited") {
  std::set<std::string> questions;
  open_network net{1, 1, few_nodes};
  net.grow(24, 2);
  const auto alice = net.w.key("alice").identity(), greedy = net.w.key("greedy").identity();
  net.w.observe([&questions, alice](const test::sighting& s) {
    const auto body = as_text(s.message.body.view());
    if (s.message.source == alice && s.message.protocol.name == "hanse.lookup" && body.starts_with("\x94\x03"))
      questions.emplace(body);
  });
  net.start("alice", {"n20"});
  net.host("alice", "greedy");
  for (int i = 0; i < 6; ++i) net.host("n" + std::to_string(14 + i), "real " + std::to_string(i));
  net.w.run_for(10'000);
  const auto began_ms = net.w.now_ms();
  for (int i = 0; i < 6; ++i) {
    for (int k = 0; k < 700; ++k) {
      const auto nobody = net.w.key("nobody " + std::to_string(k)).identity();
      net.at("alice").core()->posts->add(note_to(greedy, nobody, {"doubler", 1, 0}, {}, 6000), nullptr);
    }
    net.w.run_for(4000);
    const auto real = net.w.key("real " + std::to_string(i)).identity();
    const auto handle = net.at("alice").remote<doubler_actor>(real, {.ttl_ms = 5000}, greedy);
    CHECK(net.w.ask<std::int32_t>(handle, std::int32_t{21}) == 42);
  }
  const std::size_t for_known_identities = 30;
  CHECK(questions.size() >= 300);
  CHECK(questions.size() <= 300 + 200 * (net.w.now_ms() - began_ms) / 60'000 + for_known_identities);
}

TEST_CASE("a call right after a contact is added succeeds on paths of 800 ms") {
  for (const auto flooded_nodes : {usual_nodes, few_nodes}) {
    CAPTURE(flooded_nodes);
    open_network net{1, 1, flooded_nodes, {.latency_min = 400, .latency_max = 400}};
    net.grow(30, 2, 1000);
    net.w.run_for(30'000);
    net.start("alice", {"n20"});
    CHECK(net.ask("alice", "n29/0") == 42);
  }
}

TEST_CASE("nodes behind NATs are found, and the network does not rely on them") {
  open_network net{test::seed(), 1, few_nodes};
  const auto ticket = net.start("relay", {}, {.relay = {.forwards = true}}).ticket();
  net.grow(25, 2);
  const auto servers = net.names;
  for (int i = 0; i < 50; ++i) { // half of them have no relay, and advertise an address that nobody can dial
    const auto name = "laptop" + std::to_string(i);
    net.w.network().set_nat(name, true);
    net.start(name, {servers[net.w.random().below(servers.size())]},
              {.relay = {.tickets = i % 2 == 0 ? std::vector{ticket} : std::vector<std::string>{}}});
    net.w.run_for(200);
  }
  net.w.run_for(90'000);
  net.start("alice", {"n20"});
  for (int i = 0; i < 50; i += 10) CHECK(net.ask("alice", "laptop" + std::to_string(i) + "/0") == 42);
  net.w.run_for(60'000); // among so many dials without an answer, a newcomer is slow to publish
  for (int i = 1; i < 50; i += 10) CHECK(net.ask("laptop" + std::to_string(i), "alice/0") == 42);
}

TEST_CASE_FIXTURE(far_apart, "a stranger that cannot look up does not make a large network flood") {
  start("quiet", {"alice"}, without_lookups());
  w.run_for(10'000);
  host("bob", "news");
  w.run_for(3000);
  CHECK(std::ranges::count_if(names, [&](const auto& name) { return knows(*this, name, "news"); }) < 24);
}

TEST_CASE_FIXTURE(of_one_operator, "an established node that cannot look up does not make a large network flood") {
  start("quiet", {"alice"}, without_lookups());
  w.run_for(10'000);
  host("bob", "news");
  w.run_for(3000);
  CHECK(std::ranges::count_if(names, [&](const auto& name) { return knows(*this, name, "news"); }) < 24);
}

TEST_CASE("the adverts of many nodes that have gone do not end the flood of a small network") {
  open_network net{1, 1, 4 * few_nodes};
  net.grow(4, 1);
  for (std::uint64_t i = 0; i < 5 * few_nodes; ++i) {
    const auto name = "guest" + std::to_string(i);
    net.start(name, {"n0"});
    net.w.run_for(1000);
    net.vanish(name);
  }
  net.w.run_for(60'000);
  net.start("alice", {"n3"});
  net.w.run_for(5000);
  for (const auto& name : net.names) CHECK(knows(net, name, "alice/0"));
}

TEST_CASE_FIXTURE(far_apart, "malformed lookups are refused, and the node goes on answering") {
  std::size_t refused = 0;
  const std::vector<std::string> bodies{"\x90",
                                        "\x94\x01\x01\x01\x90",
                                        "\x94\x02\x02\x01\x90",
                                        "\x94\x05\x01\x01\x90",
                                        "\x94\x01\x01\x01\x91\xc4\x01\x41",
                                        "\x94\x03\x01\x01\x01"};
  for (const auto& body : bodies) {
    auto p = note_to({}, w.key("n20").identity(), {"hanse.lookup", 1, 0}, shared_bytes{to_bytes(body)});
    p.message.kind = message_kind::ask;
    auto answer = at("alice").send(std::move(p));
    w.run_for(1000);
    refused += answer.wait_for(std::chrono::seconds{0}) == std::future_status::ready && answer.get().fault ? 1 : 0;
  }
  CHECK(refused == bodies.size());
  CHECK(ask("alice", "bob/0") == 42);
}

} // namespace lookup_test
