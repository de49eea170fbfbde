// Durable engines that write the values of a domain in their turns.
#include "actors/durable/scripted.hpp"

#include "hanse/actors/given_up.hpp"
#include "hanse/actors/node_parts.hpp"

#include <sstream>

namespace durable_test {
namespace {

/// The nodes "client", "away" and "a" in a domain. The engine of "a" takes a line of words as one turn: "KEY=VALUE"
/// sets a value, "-KEY" erases one, "count" counts in the store and in the domain, and "!" throws.
struct values_world {
  explicit values_world(std::uint64_t seed) : w{seed} {
    w.start("client");
    ticket = w["client"].create_domain("lab")->ticket();
    w.start("away");
    REQUIRE(w["away"].join(ticket));
    w.start("a", [this](node& n) { spawn(n, {.key = w.key("engine a")}); });
    await_engine();
    w.run_for(3000);
  }

  void spawn(node& n, const engine_options& options) {
    const std::function<void(scripted&)> join = [this](scripted& e) {
      lab.reset();
      e.context.join(e.self, ticket).then([this](const async_domain& joined) { lab = joined; });
    };
    const script handle = [this](scripted& e, const std::string& line) -> caf::result<std::string> {
      std::istringstream words{line};
      for (std::string word; words >> word;) take(e, word);
      return std::to_string(e.store.get<std::int64_t>("count", 0));
    };
    lab.reset();
    REQUIRE(n.spawn_engine<scripted_actor, scripted>(options, handle, join));
  }

  void take(scripted& e, const std::string& word) {
    if (word == "!") throw std::runtime_error{"undone"};
    if (word == "count") {
      const auto count = e.store.get<std::int64_t>("count", 0) + 1;
      e.store.put("count", count);
      lab->set("count", std::to_string(count));
      return;
    }
    const auto equals = word.find('=');
    auto written =
        word.front() == '-' ? lab->erase(word.substr(1)) : lab->set(word.substr(0, equals), word.substr(equals + 1));
    std::move(written).then([this] { results.push_back(errc::none); },
                            [this](const error& why) { results.push_back(why.code); });
  }

  void await_engine() {
    REQUIRE(w.run_until([this] { return lab.has_value(); }));
  }

  /// Runs a turn from the engine's own node. Returns the committed count, or "undone".
  std::string turn(const std::string& line, const std::string& at = "a") {
    const auto answer = w.ask<std::string>(w[at].remote<scripted_actor>(id_of(w, "a")), run_atom_v, line);
    return answer ? *answer : "undone";
  }

  std::string shown(const std::string& key, const std::string& at = "client") {
    const auto value = w[at].domain("lab")->get(key);
    return value ? *value : "nothing";
  }

  /// Restarts "a" while another member is off, so that it may not write for some seconds.
  void restart_without_right_to_write() {
    w.crash("away");
    reboot(w, "a");
    await_engine();
  }

  /// Gives the domain a new owner. Returns the last configuration of the old domain.
  domain_config name_successor() {
    auto last = parse_domain_ticket(ticket)->value;
    auto next = last;
    const auto owner = w.key("next owner");
    last.successor = next.domain = owner.identity();
    ++last.version;
    next.stack.membership.parameters["predecessor"] = to_string(last.domain);
    REQUIRE(w["client"].join(to_ticket(sign(next, owner))));
    REQUIRE(w["client"].parts()->domains->publish(sign(last, w["client"].owner_key("lab"))));
    return last;
  }

  std::string ticket;
  std::vector<errc> results;
  world w;
  std::optional<async_domain> lab;
};

} // namespace

TEST_CASE("the writes of a turn reach the domain in their order") {
  values_world t{test::seed()};
  t.turn("colour=red size=9 colour=blue -size");
  t.w.run_for(3000);
  CHECK(t.shown("colour") == "blue");
  CHECK(t.shown("size") == "nothing");
  CHECK(t.results == std::vector<errc>(4, errc::none));
}

TEST_CASE("a turn that is undone writes no value") {
  values_world t{test::seed()};
  CHECK(t.turn("colour=red !") == "undone");
  t.w.run_for(10'000);
  CHECK(t.shown("colour") == "nothing");
}

TEST_CASE("a committed write outlives the stop of a node that may not write yet") {
  for (const bool is_clean : {true, false}) {
    CAPTURE(is_clean);
    values_world t{test::seed()};
    t.restart_without_right_to_write();
    CHECK(t.turn("count count") == "2");
    t.w.run_for(500);
    REQUIRE(t.shown("count", "a") == "nothing");
    if (is_clean) t.w["a"].stop();
    reboot(t.w, "a");
    t.w.run_for(30'000);
    CHECK(t.shown("count") == "2");
  }
}

TEST_CASE("a domain shows the committed count after crashes, and never an older one") {
  values_world t{test::seed()};
  const auto seen = std::make_shared<std::vector<int>>();
  t.w["client"].domain("lab")->watch("count", [seen](const value_change& c) { seen->push_back(std::stoi(*c.value)); });
  for (int round = 0; round < 8; ++round) {
    t.w.run_for(t.w.random().below(2000));
    const auto engine = t.w["a"].remote<scripted_actor>(id_of(t.w, "a"));
    for (int i = 0; i < 6; ++i) {
      t.w.call<std::string>(engine, run_atom_v, std::string{"count count"});
      t.w.run_for(t.w.random().below(40));
    }
    reboot(t.w, "a", t.w.random().below(500));
    t.await_engine();
  }
  t.w.run_for(30'000);
  CHECK(t.shown("count") == t.turn(""));
  CHECK(std::is_sorted(seen->begin(), seen->end()));
}

TEST_CASE("a write that is repeated after a crash leaves a later value of another member alone") {
  values_world t{test::seed()};
  t.turn("colour=red");
  REQUIRE(t.w["client"].domain("lab")->await_value("colour"));
  t.w.run_for(20);
  t.w.crash("a"); // before the engine has stored that the write is done
  REQUIRE(t.w["client"].domain("lab")->set("colour", "green"));
  t.w.run_for(1000);
  t.w.restart("a");
  t.w.run_for(30'000);
  CHECK(t.shown("colour", "a") == "green");
}

TEST_CASE("a write that has not been performed moves with its engine, to a node that has yet to join") {
  values_world t{test::seed()};
  t.turn("count colour=red");
  t.w.run_for(3000);
  t.restart_without_right_to_write();
  CHECK(t.turn("count -colour") == "2");
  t.w.start("b");
  t.spawn(t.w["b"], move_data(t.w, t.w.key("engine a"), "a", "b"));
  t.await_engine();
  t.w.run_for(30'000);
  CHECK(t.shown("count") == "2");
  CHECK(t.shown("colour") == "nothing");
  CHECK(t.turn("count", "b") == "3");
  t.w.run_for(3000);
  CHECK(t.shown("count") == "3");
}

TEST_CASE("a write that the old node has performed is not repeated after a move") {
  values_world t{test::seed()};
  t.w.start("b");
  t.w.set_commit_time("a", 300, 300); // so the engine leaves before it hears that the write is done
  t.turn("colour=red");
  REQUIRE(t.w["a"].domain("lab")->await_value("colour"));
  const auto moved = move_data(t.w, t.w.key("engine a"), "a", "b");
  REQUIRE(t.w["client"].domain("lab")->await_value("colour"));
  REQUIRE(t.w["client"].domain("lab")->set("colour", "green"));
  t.spawn(t.w["b"], moved);
  t.await_engine();
  t.turn("size=9", "b");
  t.w.run_for(30'000);
  CHECK(t.shown("colour") == "green");
  CHECK(t.shown("size") == "9");
}

TEST_CASE("the writes of a turn go to the successor when the node has left the domain of the engine's handle") {
  values_world t{test::seed()};
  const auto last = t.name_successor();
  t.w.run_for(60'000);
  REQUIRE(t.w["a"].parts()->domains->leave(last.domain));
  t.w.run_for(10'000);
  t.turn("colour=red");
  t.w.run_for(3000);
  CHECK(t.shown("colour") == "red");
}

TEST_CASE("a node that is leaving a domain does not follow it to its successor") {
  values_world t{test::seed()};
  auto& leaving = *t.w["away"].parts()->domains;
  REQUIRE(leaving.leave(parse_domain_ticket(t.ticket)->value.domain));
  const auto last = t.name_successor();
  const auto successor = to_string(last.successor);
  REQUIRE(leaving.publish(sign(last, t.w["client"].owner_key("lab")))); // it hears of the successor in time
  t.w.run_for(60'000);
  CHECK(t.w["a"].domain(successor));
  CHECK(t.w["away"].domain(successor).code() == errc::not_found);
}

TEST_CASE("a write that the domain refuses is given up, and later writes go on") {
  values_world t{test::seed()};
  t.turn("large=" + std::string(20'000, 'x') + " colour=red");
  t.w.run_for(3000);
  CHECK(t.results == std::vector<errc>{errc::too_long, errc::none});
  CHECK(t.shown("colour") == "red");
  const auto given_up = given_up_messages(t.w["a"], id_of(t.w, "a"), 0, 10);
  REQUIRE(given_up);
  REQUIRE(given_up->size() == 1);
  CHECK(given_up->front().receiver == t.lab->id());
  CHECK(given_up->front().why.code == errc::too_long);
}

TEST_CASE("a write is given up at a node that has left the domain") {
  values_world t{test::seed()};
  REQUIRE(t.w["a"].domain("lab")->leave());
  t.w.run_for(10'000);
  t.turn("colour=red");
  t.w.run_for(60'000);
  CHECK(t.results == std::vector<errc>{errc::not_found});
}

TEST_CASE("a durable engine starts although the topic that it subscribes to was removed") {
  for (const bool is_by_name : {true, false}) {
    CAPTURE(is_by_name);
    using event_actor = caf::typed_actor<caf::result<void>(std::string)>;
    std::optional<errc> outcome;
    world w{test::seed()};
    w.start("client");
    const auto lab = *w["client"].create_domain("lab");
    const auto topic = lab.topic<event_actor>("words").id();
    const std::function<void(scripted&)> subscribe = [&](scripted& e) {
      e.context.join(e.self, lab.ticket()).then([&, self = e.self](const async_domain& joined) {
        (is_by_name ? joined.topic<event_actor>("words") : joined.topic<event_actor>(topic))
            .subscribe(caf::actor_cast<event_actor>(self))
            .then([&](const subscription&) { outcome = errc::none; }, [&](const error& why) { outcome = why.code; });
      });
    };
    w.start("a", [&](node& n) {
      REQUIRE(n.spawn_engine<scripted_actor, scripted>({.key = w.key("engine a")}, script{only_note}, subscribe));
    });
    REQUIRE(w.run_until([&] { return outcome.has_value(); }));
    REQUIRE(w["client"].parts()->topics->remove(topic, true));
    w.run_for(10'000);
    outcome.reset();
    reboot(w, "a");
    REQUIRE(w.run_until([&] { return outcome.has_value(); }));
    CHECK(*outcome == errc::not_found);
    const auto engine = w["a"].remote<scripted_actor>(id_of(w, "a"));
    const auto seen = w.ask<std::string>(engine, run_atom_v, std::string{"alive"});
    CHECK((seen && *seen == "alive"));
  }
}

} // namespace durable_test
