// Turns of durable engines: what a crash, an exception or a move leaves of them.
#include "actors/durable/scripted.hpp"

#include "hanse/protocols/routing/sender_numbers.hpp"

#include <cstring>

namespace durable_test {
namespace {

/// Orders random transfers between accounts for three seconds, and checks the balances after `faults`.
void check_transfers(world& w, const std::vector<std::string>& names, const std::function<void()>& faults) {
  std::map<std::string, std::int64_t> wanted;
  std::vector<test::reply<void>> orders;
  const remote_options patient{.reliable = true, .ttl_ms = 120'000};
  const auto handle = [&](const std::string& name) {
    return w["client"].remote<account_actor>(id_of(w, name), patient);
  };
  // An engine whose node crashes before the client has its advert is unknown, so orders would fail with `no_route`.
  for (const auto& name : names) REQUIRE(w.ask<std::int64_t>(handle(name), balance_atom_v));
  for (std::int64_t amount = 1; amount <= 40; ++amount) {
    const auto& from = names[w.random().below(names.size())];
    const auto& to = names[w.random().below(names.size())];
    wanted[from] -= amount * amount;
    wanted[to] += amount * amount;
    w.after(w.random().below(3000), [&, from, to, amount] {
      orders.push_back(w.call<void>(handle(from), transfer_atom_v, id_of(w, to), amount * amount));
    });
  }
  faults();
  w.run_for(100'000);
  REQUIRE(orders.size() == 40);
  for (const auto& order : orders) {
    REQUIRE(order->has_value());
    CHECK_MESSAGE(**order, to_string((*order)->error()));
  }
  for (const auto& name : names) {
    const auto balance = w.ask<std::int64_t>(handle(name), balance_atom_v);
    REQUIRE(balance);
    CHECK(*balance == wanted[name]);
  }
}

std::uint64_t seeds_or(std::uint64_t usual) {
  const auto* given = std::getenv("HANSE_SEEDS");
  return given ? std::stoull(given) : usual;
}

} // namespace

TEST_CASE("transfers between durable accounts take effect once, and no order is in doubt, whenever nodes crash") {
  for (std::uint64_t seed = 1; seed <= seeds_or(4); ++seed) {
    CAPTURE(seed);
    const std::vector<std::string> names{"a", "b", "c"};
    world w{seed};
    w.start("client");
    for (const auto& name : names) host_account(w, name);
    for (const auto& name : names) w.set_commit_time(name, 1, 80); // long enough for an early answer to arrive
    check_transfers(w, names, [&] {
      for (int i = 0; i < 12; ++i) {
        w.run_for(w.random().below(400));
        reboot(w, names[w.random().below(names.size())], w.random().below(seed % 4 == 0 ? 5000 : 100));
      }
    });
  }
}

TEST_CASE("transfers take effect once while their accounts move between nodes") {
  for (std::uint64_t seed = 1; seed <= seeds_or(3); ++seed) {
    CAPTURE(seed);
    const std::vector<std::string> names{"a", "b"}, nodes{"a", "b", "client"};
    std::map<std::string, std::string> home{{"a", "a"}, {"b", "b"}};
    world w{seed};
    w.start("client");
    for (const auto& name : names) host_account(w, name);
    check_transfers(w, names, [&] {
      for (int i = 0; i < 8; ++i) {
        w.run_for(w.random().below(600));
        const auto& name = names[w.random().below(names.size())];
        const auto& to = nodes[w.random().below(nodes.size())];
        if (to == home[name]) continue;
        const auto moved = move_data(w, w.key("engine " + name), std::exchange(home[name], to), to);
        REQUIRE(w[to].spawn_engine<account_actor, bank_account>(moved));
      }
    });
    for (const auto& n : nodes)
      CHECK(stored_engines(w[n])->size() == std::size_t{home["a"] == n} + std::size_t{home["b"] == n});
  }
}

TEST_CASE("an engine that moves while ids are ahead of the clocks repeats none of its ids") {
  world w{test::seed()};
  const auto key = w.key("engine a");
  std::map<std::string, std::set<message_id>> ids; // by node
  w.observe([&](const test::sighting& s) {
    if (s.what == test::sighting::kind::sent && s.message.source == key.identity())
      ids[std::string{s.node}].insert(s.message.id);
  });
  w.start("client");
  w.start("b");
  host_script(w, "a", only_note);
  w.run_for(1000);
  reboot(w, "client"); // both nodes now continue above the client's floor
  w.run_for(1000);
  for (int i = 0; i < 10; ++i) CHECK(run(w, "a", "", reliably) == "");
  REQUIRE(w["b"].spawn_engine<scripted_actor, scripted>(move_data(w, key, "a", "b"), script{only_note}));
  CHECK(run(w, "a", "x", reliably) == "x");
  REQUIRE_FALSE(ids["b"].empty());
  CHECK(*ids["b"].begin() > *ids["a"].rbegin());
}

TEST_CASE("a call that arrives while its engine is stopped for a moment is handled afterwards") {
  world w{test::seed()};
  w.start("client");
  host_script(w, "a", only_note);
  CHECK(run(w, "a", "1", reliably) == "1");
  const auto key = w.key("engine a");
  const auto entry = w["a"].release(key.identity(), true);
  REQUIRE(entry);
  const auto answer =
      w.call<std::string>(w["client"].remote<scripted_actor>(key.identity(), reliably), run_atom_v, std::string{"2"});
  w.run_for(1000);
  REQUIRE(w["a"].spawn_engine<scripted_actor, scripted>({.key = key, .advert_version = entry->advert_version},
                                                        script{only_note}));
  w.run_for(10'000);
  REQUIRE(answer->has_value());
  CHECK(**answer == "12");
}

TEST_CASE("a committed message arrives although its sender dies at once and its receiver is away for an hour") {
  world w{test::seed()};
  host_account(w, "a");
  host_account(w, "b");
  w.run_for(1000);
  w.crash("b");
  REQUIRE(w.ask<void>(w["a"].remote<account_actor>(id_of(w, "a")), transfer_atom_v, id_of(w, "b"), std::int64_t{5}));
  reboot(w, "a", 3'600'000);
  w.run_for(100'000);
  w.restart("b");
  w.run_for(60'000);
  CHECK(balance_of(w, "a") == -5);
  CHECK(balance_of(w, "b") == 5);
}

TEST_CASE("nothing leaves a turn before its commit, not even for an engine of the same node") {
  int told = 0;
  world w{test::seed()};
  w.start("client");
  const auto is_committed = [&w] { return !stored_values(w["a"], id_of(w, "a"), "seen", "", 1)->empty(); };
  host_script(w, "a", [&w](scripted& e, const std::string& word) {
    if (!word.empty())
      compat::send(e.self, e.context.remote<scripted_actor>(id_of(w, "neighbour"), {.reliable = false}), word);
    return e.note(word);
  });
  const auto neighbour = w.actors().spawn([&]() -> scripted_actor::behavior_type {
    return {[](run_atom, const std::string& word) { return word; },
            [&](const std::string&) {
              CHECK(is_committed());
              ++told;
            }};
  });
  REQUIRE(w["a"].host(caf::actor_cast<scripted_actor>(neighbour), {.key = w.key("engine neighbour")}));
  const auto engine = w["a"].remote<scripted_actor>(id_of(w, "a"));
  REQUIRE(w.ask<std::string>(engine, run_atom_v, std::string{})); // the node's first message waits for a commit, too
  w.set_commit_time("a", 100, 100);
  CHECK(w.ask<std::string>(engine, run_atom_v, std::string{"x"}));
  CHECK(is_committed());
  CHECK(w.run_until([&] { return told == 1; }));
}

TEST_CASE("a reliable call costs one commit, calls under way share theirs, and a read waits for none") {
  world w{test::seed(), {.latency_min = 1, .latency_max = 1}};
  w.start("client");
  host_script(w, "a", only_note);
  w.set_commit_time("a", 100, 100);
  const auto time_of = [&w](const std::string& word, const remote_options& options) {
    run(w, "a", "", options); // renews the leases of message ids, which are commits too
    w.run_for(300);
    const auto before = w.now_ms();
    run(w, "a", word, options);
    return (w.now_ms() - before) / 100;
  };
  w.run_for(2000);
  CHECK(time_of("", {}) == 0);
  CHECK(time_of("x", {}) == 1);
  CHECK(time_of("y", reliably) == 1);
  const auto engine = w["client"].remote<scripted_actor>(id_of(w, "a"), reliably);
  for (int i = 0; i < 63; ++i) w.call<std::string>(engine, run_atom_v, std::string{"z"});
  const auto before = w.now_ms();
  CHECK(run(w, "a", "z", reliably).starts_with("xyz"));
  CHECK(w.now_ms() - before < 350);
  CHECK(run(w, "a", "", reliably).size() == 66);
}

TEST_CASE("a handler that throws leaves no trace, and its reliable message is tried again and then set aside") {
  int tries = 0;
  world w{test::seed()};
  w.start("client");
  host_script(w, "b", only_note);
  host_script(w, "a", [&](scripted& e, const std::string& word) {
    const auto seen = e.note(word);
    compat::send(e.self, e.context.remote<scripted_actor>(id_of(w, "b"), reliably), word);
    compat::send(e.self, e.context.remote<scripted_actor>(id_of(w, "b"), {.reliable = false}),
                 std::string{word == "!" ? "?" : ""});
    if (word == "!") e.context.set_timer("t", 1s, std::string{"timer"});
    if (word == "!" || (word == "2" && tries == 0)) throw std::runtime_error{"try " + std::to_string(++tries)};
    return seen;
  });
  CHECK(run(w, "a", "1", reliably) == "1");
  CHECK(run(w, "a", "2", reliably) == "12");
  tries = 0;
  const auto refusal = run(w, "a", "!", reliably);
  CHECK(mentions(refusal, "was rejected"));
  CHECK(mentions(refusal, "try 5"));
  CHECK(mentions(run(w, "a", "!"), "try 6"));
  CHECK(run(w, "a", "3", reliably) == "123");
  w.run_for(5000);
  CHECK(run(w, "a", "") == "123");
  CHECK(run(w, "b", "") == "123");
  const auto kept = set_aside_messages(w["a"], id_of(w, "a"));
  REQUIRE(kept->size() == 1);
  CHECK(kept->front().source == w["client"].id());
  CHECK(kept->front().body == *encode_body(run_atom_v, std::string{"!"}));
}

TEST_CASE("a message that ends its process each time is set aside") {
  int crashes = 0;
  bool is_poisoned = false;
  world w{test::seed()};
  w.start("client");
  host_script(w, "a", [&](scripted& e, const std::string& word) {
    is_poisoned |= word == "!";
    return e.note(word);
  });
  const auto engine = w["client"].remote<scripted_actor>(id_of(w, "a"), reliably);
  REQUIRE(run(w, "a", "1", reliably) == "1");
  const auto answer = w.call<std::string>(engine, run_atom_v, std::string{"!"});
  while (w.run_until([&] { return is_poisoned || answer->has_value(); }) && std::exchange(is_poisoned, false)) {
    REQUIRE(++crashes < 10);
    reboot(w, "a", 10);
  }
  CHECK(crashes == 6); // the first one was not expected, so it was not counted
  REQUIRE(answer->has_value());
  CHECK(mentions(to_string((*answer)->error()), "its process ended"));
  CHECK(run(w, "a", "2", reliably) == "12");
}

TEST_CASE("an engine that cannot start ends, and one that quits answers first") {
  world w{test::seed()};
  w.start("client");
  int starts = 0;
  const std::function<void(scripted&)> fail = [&](scripted&) { throw std::runtime_error{std::to_string(++starts)}; };
  REQUIRE(w["client"].spawn_engine<scripted_actor, scripted>({}, script{only_note}, fail));
  w.run_for(1000);
  CHECK(starts == 5);
  CHECK(w["client"].local_engines()->empty());
  host_script(w, "a", [](scripted& e, const std::string& word) {
    e.self->quit();
    return e.note(word);
  });
  CHECK(run(w, "a", "last", reliably) == "last");
  w.run_for(1000);
  CHECK(w["a"].local_engines()->empty());
}

TEST_CASE("quit and an exit message end an engine with the reason of an exception, too") {
  world w{test::seed()};
  w.start("client");
  host_script(w, "a", [](scripted& e, const std::string& word) {
    const auto reason = caf::make_error(caf::sec::runtime_error);
    if (word == "quit") e.self->quit(reason);
    if (word == "exit") e.self->send_exit(caf::actor_cast<caf::actor>(e.self), reason);
    return word;
  });
  SUBCASE("quit") {
    CHECK(run(w, "a", "quit", reliably) == "quit");
  }
  SUBCASE("an exit message") {
    CHECK(run(w, "a", "exit", reliably) == "exit");
  }
  w.run_for(3000);
  CHECK(w["a"].local_engines()->empty());
}

TEST_CASE("an engine that is not durable forgets the durable sender that has been silent for the longest time") {
  internal::sender_numbers numbers;
  const auto is_repetition = [&numbers](std::uint64_t sender) {
    std::array<std::byte, 32> key{};
    std::memcpy(key.data(), &sender, sizeof sender);
    inbound in;
    in.message.source = identity::trusted(identity_kind::individual, key);
    in.delivery = stream_ref{};
    return numbers.screen(in, {1}).has_value();
  };
  for (std::uint64_t sender = 0; sender < internal::numbered_senders_max; ++sender) is_repetition(sender);
  CHECK(is_repetition(0));
  CHECK_FALSE(is_repetition(internal::numbered_senders_max));
  CHECK(is_repetition(0));
  CHECK_FALSE(is_repetition(1));
}

TEST_CASE("an answer may take several turns, and is in doubt if the engine restarts between them") {
  world w{test::seed()};
  w.start("client");
  host_script(w, "b", only_note);
  host_script(w, "a", [&w](scripted& e, const std::string& word) -> caf::result<std::string> {
    if (word.empty()) return e.note("");
    e.note("<");
    e.promise = e.self->make_response_promise<std::string>();
    auto request = compat::request(e.self, e.context.remote<scripted_actor>(id_of(w, "b"), reliably), caf::infinite,
                                   run_atom_v, word);
    const auto finish = [&e](const std::string& said) { e.promise.deliver(e.note(said + ">")); };
    if (word == "y")
      std::move(request).await(finish);
    else
      std::move(request).then(finish);
    return e.promise;
  });
  CHECK(run(w, "a", "x", reliably) == "<x>");
  CHECK(run(w, "a", "y", reliably) == "<x><xy>");
  w.pause("b", true);
  const auto answer =
      w.call<std::string>(w["client"].remote<scripted_actor>(id_of(w, "a"), reliably), run_atom_v, std::string{"z"});
  w.run_for(1000);
  reboot(w, "a");
  w.pause("b", false);
  w.run_for(10'000);
  REQUIRE(answer->has_value());
  CHECK((*answer)->error() == errc::in_doubt);
  CHECK(run(w, "a", "") == "<x><xy><");
  CHECK(run(w, "b", "") == "xyz");
}

TEST_CASE("an engine that is not durable gets a repeated message once, as long as it runs") {
  int deposits = 0;
  world w{test::seed()};
  host_script(w, "a", [&w](scripted& e, const std::string& word) {
    compat::send(e.self, e.context.remote<scripted_actor>(id_of(w, "plain"), reliably), word);
    return "";
  });
  w.start("client", [&](node& n) {
    const auto plain = n.system().spawn([&]() -> scripted_actor::behavior_type {
      return {[](run_atom, const std::string& word) { return word; }, [&](const std::string&) { ++deposits; }};
    });
    REQUIRE(n.host(caf::actor_cast<scripted_actor>(plain), {.key = w.key("engine plain")}));
  });
  run(w, "a", "x");
  REQUIRE(w.run_until([&] { return deposits == 1; }));
  reboot(w, "a");
  CHECK(run(w, "a", "y", reliably).empty());
  w.run_for(10'000);
  CHECK(deposits == 2);
}

TEST_CASE("a reliable message that is too large to be stored undoes its turn") {
  world w{test::seed()};
  w.start("client");
  host_script(w, "a", [&w](scripted& e, const std::string& word) {
    if (!word.empty())
      compat::send(e.self, e.context.remote<scripted_actor>(id_of(w, "b"), reliably), std::string(64 << 20, 'x'));
    return e.note(word);
  });
  CHECK(mentions(run(w, "a", "x"), "too_long"));
  CHECK(run(w, "a", "").empty());
}

TEST_CASE("with no option set, the message of a turn outlasts a crash of its sender") {
  world w{test::seed()};
  w.start("client");
  host_script(w, "b", only_note);
  host_script(w, "a", [&w](scripted& e, const std::string& word) {
    compat::send(e.self, e.context.remote<scripted_actor>(id_of(w, "b")), word);
    return e.note(word);
  });
  w.crash("b");
  REQUIRE(run(w, "a", "x") == "x");
  reboot(w, "a");
  w.restart("b");
  w.run_for(40'000);
  CHECK(run(w, "b", "") == "x");
}

TEST_CASE("a turn is undone if too much waits for its receiver") {
  world w{test::seed()};
  w.start("client");
  host_script(w, "a", [&w](scripted& e, const std::string& word) {
    const auto away = e.context.remote<scripted_actor>(id_of(w, "away"), reliably);
    for (std::size_t i = 0; i < word.size(); ++i) compat::send(e.self, away, std::string(900'000, 'x'));
    return e.note(word);
  });
  CHECK(mentions(run(w, "a", std::string(80, 'x')), "more than even an empty outbox takes"));
  const std::string half(40, 'x');
  CHECK(run(w, "a", half) == half);
  CHECK(mentions(run(w, "a", half), "too many reliable messages wait"));
  CHECK(mentions(run(w, "a", "x"), half));
}

TEST_CASE("a timer fires once, also if it came due while its node was down") {
  world w{test::seed()};
  host_account(w, "a");
  const auto set = [&w](const std::string& name, std::int64_t amount) {
    REQUIRE(w.ask<void>(w["a"].remote<account_actor>(id_of(w, "a")), later_atom_v, name, amount));
  };
  set("rent", 1000);
  w.run_for(30'000);
  set("rent", 1);
  w.run_for(59'000);
  CHECK(balance_of(w, "a") == 0);
  w.run_for(2000);
  CHECK(balance_of(w, "a") == 1);
  for (int i = 0; i < 100; ++i) set("tip " + std::to_string(i), 10);
  reboot(w, "a", 120'000);
  w.run_for(30);
  reboot(w, "a");
  w.run_for(120'000);
  reboot(w, "a");
  w.run_for(1000);
  CHECK(balance_of(w, "a") == 1001);
}

TEST_CASE("a timer and the state follow a supervised engine through a restart, and through a move") {
  world w{test::seed()};
  w.start("client");
  w.start("a");
  w.start("b");
  const auto key = w.key("engine a");
  const script handle = [](scripted& e, const std::string& word) {
    if (word == "later") e.context.set_timer("alarm", 1min, std::string{" rings"});
    if (word == "throw") throw std::runtime_error{"undone"};
    return e.note(word);
  };
  REQUIRE(w["a"].supervise_engine<scripted_actor, scripted>(1, {.key = key}, handle));
  CHECK(run(w, "a", "later") == "later");
  CHECK(mentions(run(w, "a", "throw"), "undone"));
  CHECK(run(w, "a", "") == "later");
  REQUIRE(w["b"].spawn_engine<scripted_actor, scripted>(move_data(w, key, "a", "b"), handle));
  w.run_for(120'000);
  CHECK(run(w, "a", "") == "later rings");
}

TEST_CASE("a timer that is cancelled does not fire, even if it is due, and one that fits no handler is refused") {
  world w{test::seed()};
  w.start("client");
  host_script(w, "a", [](scripted& e, const std::string& word) {
    if (word == "set") {
      e.context.set_timer("1", 1s, std::string{"first"});
      e.context.set_timer("2", 1s, std::string{"second"});
    }
    if (word == "first") e.context.cancel_timer("2");
    if (word == "first") CHECK(caller(e.self).id == e.context.self());
    if (word == "misfit") e.context.set_timer("3", 1s, 7);
    return e.note(word);
  });
  run(w, "a", "set");
  w.run_for(5000);
  CHECK(mentions(run(w, "a", "misfit"), "schema_mismatch"));
  CHECK(run(w, "a", "") == "setfirst");
}

} // namespace durable_test
