// Nodes behind NATs in the simulator: circuits, their relays, and the change to a direct link.
#include "actors/calculator.hpp"

#include "hanse/test/world.hpp"

#include <doctest/doctest.h>

namespace circuits_test {

using namespace hanse;

namespace {

/// A calculator that keeps its notes, and takes `a` milliseconds to add.
struct slow_engine {
  slow_engine(calculator_actor::pointer self, std::vector<std::string>* notes) : self(self), notes(notes) {}

  calculator_actor::behavior_type make_behavior() {
    return {
        [this](calc::add_atom, std::int32_t a, std::int32_t b) -> caf::result<std::int32_t> {
          auto promise = self->make_response_promise<std::int32_t>();
          self->run_delayed(std::chrono::milliseconds{a}, [promise, sum = a + b]() mutable { promise.deliver(sum); });
          return promise;
        },
        [](calc::stats_atom) { return calculator_stats{}; },
        [this](calc::note_atom, const std::string& text) { notes->push_back(text); },
        [](calc::fail_atom) {},
        [](calc::never_atom) {},
        [](calc::quit_atom) {},
    };
  }

  calculator_actor::pointer self;
  std::vector<std::string>* notes;
};

/// Nodes that know only what they are told. Each has an engine.
struct internet {
  explicit internet(std::uint64_t seed = 1) : w(seed) {}

  void start(const std::string& name, node_options options = {}) {
    options.key = w.key("node " + name);
    options.log = log_level::info;
    options.sink = [this, name](log_level, std::string_view event, const log_fields& fields) {
      if (event == "dial_failed") last_failure[name] = fields.back().second;
      links_up[name] += event == "link_up" ? 1 : 0;
    };
    w.power_on(name, options);
    auto started = node::start(w.actors(), std::move(options));
    REQUIRE(started);
    nodes[name] = *std::move(started);
    REQUIRE(nodes[name]->spawn_engine<calculator_actor, slow_engine>({.key = w.key(name)}, &notes[name]));
  }

  void start_laptop(const std::string& name, const std::vector<std::string>& relays) {
    node_options options;
    for (const auto& relay : relays) options.relay.tickets.push_back(at(relay).ticket());
    w.network().set_nat(name, true);
    start(name, std::move(options));
    w.run_for(2000);
  }

  void start_team(const relay_settings& relay = {.forwards = true}) {
    start("relay", {.relay = relay});
    for (const auto* name : {"alice", "bob"}) start_laptop(name, {"relay"});
  }

  node& at(const std::string& name) {
    w.work_for(name);
    return *nodes.at(name);
  }

  calculator_actor handle(const std::string& from, const std::string& to) {
    return at(from).remote<calculator_actor>(w.key(to).identity());
  }

  bool calls(const std::string& from, const std::string& to) {
    return w.ask<std::int32_t>(handle(from, to), calc::add_atom_v, 1, 2) == 3;
  }

  peer_info peer(const std::string& from, const std::string& to) {
    const auto all = at(from).peers().value();
    const auto found = std::ranges::find(all, w.key("node " + to).identity(), &peer_info::id);
    return found == all.end() ? peer_info{} : *found;
  }

  std::map<std::string, std::vector<std::string>> notes;
  std::map<std::string, int> links_up;
  std::map<std::string, std::string> last_failure; ///< of a dial
  test::world w;
  std::map<std::string, std::unique_ptr<node>> nodes;
};

} // namespace

TEST_CASE_FIXTURE(internet, "two nodes behind NATs call each other with nothing but their relay's ticket") {
  start_team();
  CHECK(calls("alice", "bob"));
  CHECK(calls("bob", "alice"));
  CHECK(peer("alice", "bob").load.is_relayed);
  CHECK(peer("bob", "alice").load.is_relayed);
  CHECK(at("alice").why(w.key("bob").identity())->candidates.at(0).reason.find("NAT") != std::string::npos);
}

TEST_CASE_FIXTURE(internet, "a relay forwards only if it knows one end, unless it serves strangers") {
  w.allow_strangers();
  const auto is_linked = [this](const std::string& from, const std::string& to) {
    REQUIRE(at(from).add(nodes[to]->ticket()));
    w.run_for(10'000);
    return peer(from, to).connected;
  };
  SUBCASE("by default") {
    start_team();
    start_laptop("carol", {"relay"});
    CHECK_FALSE(is_linked("alice", "bob"));
    CHECK(last_failure["alice"].find("the relay knows neither end") != std::string::npos);
    REQUIRE(at("relay").add(nodes["carol"]->ticket()));
    CHECK(is_linked("alice", "carol"));
    CHECK(is_linked("carol", "bob"));
    CHECK_FALSE(is_linked("alice", "bob"));
  }
  SUBCASE("a public relay") {
    start_team({.forwards = true, .serves_strangers = true});
    CHECK(is_linked("alice", "bob"));
  }
}

TEST_CASE_FIXTURE(internet, "a stranger reaches a node behind a NAT by its ticket, or by an engine's address") {
  start_team();
  start("shop");
  REQUIRE(at("shop").add(nodes["bob"]->ticket()));
  CHECK(calls("shop", "bob"));

  const auto address = at("bob").address_of(w.key("bob").identity()).value();
  start("bank");
  CHECK(w.ask<std::int32_t>(at("bank").connect<calculator_actor>(address).value(), calc::add_atom_v, 1, 2) == 3);
}

TEST_CASE_FIXTURE(internet, "a transfer beyond the relay's rate gets slow, and arrives") {
  start_team({.forwards = true, .bytes_per_second = 50'000});
  REQUIRE(calls("alice", "bob"));
  const auto began_ms = w.now_ms();
  for (int i = 0; i < 8; ++i)
    REQUIRE(w.ask<void>(handle("alice", "bob"), calc::note_atom_v, std::string(500'000, 'x')));
  CHECK(w.now_ms() - began_ms > 75'000);
  CHECK(w.now_ms() - began_ms < 90'000);
  CHECK(links_up["alice"] == 2);
}

TEST_CASE_FIXTURE(internet, "a second relay takes over within seconds") {
  for (const auto* name : {"one", "two"}) start(name, {.relay = {.forwards = true}});
  for (const auto* name : {"alice", "bob"}) start_laptop(name, {"one", "two"});
  REQUIRE(calls("alice", "bob"));
  const auto* used = at("one").services().counters.relayed.value > 0 ? "one" : "two";
  w.power_off(used);
  nodes.erase(used);
  const auto began_ms = w.now_ms();
  w.run_for(500);
  CHECK(calls("alice", "bob"));
  CHECK(w.now_ms() - began_ms < 3000);
}

TEST_CASE_FIXTURE(internet, "the caller learns at once that a node behind a NAT has left its relay") {
  start_team();
  w.power_off("bob");
  nodes.erase("bob");
  w.run_for(1000);
  w.call<void>(handle("alice", "bob"), calc::note_atom_v, std::string{});
  w.run_for(1000);
  CHECK(last_failure["alice"].find("behind a NAT") != std::string::npos);
}

TEST_CASE("an answer arrives although a NAT has forgotten the call's link") {
  for (const bool has_relay : {false, true}) {
    CAPTURE(has_relay);
    internet net;
    if (has_relay) {
      net.start_team();
    } else { // alice knows bob as a stranger, so she keeps no link to him
      for (const auto* name : {"alice", "bob", "hub"}) net.start(name);
      net.w.network().set_nat("alice", true);
      for (const auto* name : {"alice", "bob"}) REQUIRE(net.at(name).add(net.nodes["hub"]->ticket()));
      net.w.run_for(2000);
    }
    const auto sum = net.w.call<std::int32_t>(net.handle("alice", "bob"), calc::add_atom_v, 25'000, 1);
    net.w.run_for(2000);
    net.w.network().forget_mappings("alice");
    REQUIRE(net.w.run_until([&] { return sum->has_value(); }));
    CHECK(**sum == 25'001);
  }
}

TEST_CASE("no message is lost or overtaken when a direct link takes over from a circuit") {
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    CAPTURE(seed);
    internet net{seed};
    net.start_team({.forwards = true, .bytes_per_second = seed % 2 == 0 ? 50'000U : 5'000'000U});
    net.w.network().set_nat("bob", false);
    REQUIRE(net.calls("alice", "bob"));
    REQUIRE(net.peer("alice", "bob").load.is_relayed);
    std::vector<std::string> sent;
    const std::array handles{net.handle("alice", "bob"), net.handle("bob", "alice")};
    for (int i = 0; i < 150; ++i) {
      sent.push_back(std::to_string(i) + std::string(net.w.random().below(4) == 0 ? 20'000 : 0, ' '));
      for (const auto& to : handles) compat::anon_send(to, calc::note_atom_v, sent.back());
      net.w.run_for(net.w.random().below(30));
    }
    net.w.run_for(20'000);
    const auto relayed = net.at("relay").services().counters.relayed.value.load();
    CHECK(net.calls("bob", "alice"));
    CHECK(net.at("relay").services().counters.relayed.value == relayed);
    for (const auto* name : {"alice", "bob"}) {
      const bool is_in_order = net.notes[name] == sent;
      CHECK(is_in_order);
      CHECK(net.links_up[name] == 2); // to the relay and to the other, which never went down
    }
  }
}

} // namespace circuits_test
