// What a durable engine promises when features meet: absence, refusals, full outboxes, dead receivers, moves and keys.
#include "actors/durable/scripted.hpp"

#include "hanse/actors/given_up.hpp"

namespace durable_test {
namespace {

constexpr time_ms day_ms = 24 * 3'600'000;

struct plain_echo {
  explicit plain_echo(scripted_actor::pointer) {}

  static scripted_actor::behavior_type make_behavior() {
    return {[](run_atom, const std::string& word) { return word; }, [](const std::string&) {}};
  }
};

void tell_reliably(scripted& e, const identity& to, std::string word) {
  compat::send(e.self, e.context.remote<scripted_actor>(to, reliably), std::move(word));
}

/// Sends "to NAME WORD" on to the engine NAME, and notes any other word.
script forwarder(world& w) {
  return [&w](scripted& e, const std::string& word) {
    if (!word.starts_with("to ")) return e.note(word);
    const auto space = word.find(' ', 3);
    tell_reliably(e, id_of(w, word.substr(3, space - 3)), word.substr(space + 1));
    return std::string{};
  };
}

/// Lets time pass while these nodes are down, which is far cheaper than letting them run.
void sleep_through(world& w, const std::vector<std::string>& names, time_ms time) {
  for (const auto& name : names) w.crash(name);
  w.run_for(time);
  for (const auto& name : names) w.restart(name);
}

/// Returns a text of 2 MB that begins with the word, and of which no two pieces are alike.
std::string large_text(std::string word) {
  while (word.size() < 2'000'000) word += std::to_string(word.size()) + std::string(1000, ' ');
  return word;
}

/// Sends each letter of a word to the engine "b": a capital one as a large text.
script large_sender(world& w) {
  return [&w](scripted& e, const std::string& word) {
    for (const char letter : word)
      tell_reliably(e, id_of(w, "b"), letter < 'a' ? large_text({letter}) : std::string{letter});
    return std::string{};
  };
}

caf::result<std::string> note_first_letter(scripted& e, const std::string& word) {
  return e.note(word.size() > 1 && word != large_text(word.substr(0, 1)) ? "?" : word.substr(0, 1));
}

std::vector<given_up_message> given_up_at(world& w, const std::string& name) {
  auto kept = given_up_messages(w[name], id_of(w, name));
  REQUIRE(kept);
  return *kept;
}

} // namespace

TEST_CASE("a message whose receiver stays away is given up and kept, and can be sent again or dropped") {
  world w{test::seed()};
  w.start("client");
  host_script(w, "a", forwarder(w));
  host_script(w, "b", only_note);
  w.run_for(1000);
  w.crash("b");
  for (const auto* word : {"to b 1", "to b 2", "to b 3"}) run(w, "a", word, reliably);
  sleep_through(w, {"a", "client"}, 8 * day_ms);
  w.run_for(60'000);
  CHECK(given_up_at(w, "a").empty()); // the receiver may be about to start, too
  w.run_for(700'000);
  reboot(w, "a");
  const auto kept = given_up_at(w, "a");
  REQUIRE(kept.size() == 3);
  CHECK(kept[0].receiver == id_of(w, "b"));
  CHECK(kept[0].why.code == errc::in_doubt);
  CHECK(kept[0].body == *encode_body(std::string{"1"}));

  w.restart("b");
  run(w, "a", "to b 4", reliably);
  w.run_for(40'000);
  REQUIRE(send_again(w["a"], id_of(w, "a"), kept[1].number));
  REQUIRE(drop_given_up(w["a"], id_of(w, "a"), kept[0].number));
  CHECK(send_again(w["a"], id_of(w, "a"), kept[1].number).code() == errc::not_found);
  reboot(w, "a");
  w.run_for(10'000);
  CHECK(run(w, "b", "") == "42");
  REQUIRE(given_up_at(w, "a").size() == 1);
  REQUIRE(drop_given_up(w["a"], id_of(w, "a"), kept[2].number));
  CHECK(stored_engines(w["a"])->front().bytes == 0);
}

TEST_CASE("a message from a backup that is older than its receiver's memory is in doubt, and is not handled again") {
  world w{test::seed()};
  w.start("client");
  host_script(w, "a", forwarder(w));
  host_script(w, "b", only_note);
  const auto a = id_of(w, "a");
  w.run_for(1000);
  w.pause("b", true);
  run(w, "a", "to b paid", reliably);
  REQUIRE(w["a"].release(a, true));
  const auto backup = read_engine_data(w["a"], a, {}, 1 << 20);
  w.pause("b", false);
  reboot(w, "a");
  w.run_for(40'000);
  sleep_through(w, {"a", "b", "client"}, 15 * day_ms);
  CHECK(run(w, "b", "!", reliably) == "paid!"); // its commit forgets the old marks
  REQUIRE(w["a"].release(a, true));
  REQUIRE(write_engine_data(w["a"], a, *backup));
  reboot(w, "a");
  w.run_for(10'000);
  CHECK(run(w, "b", "") == "paid!");
  REQUIRE(given_up_at(w, "a").size() == 1);
  CHECK(given_up_at(w, "a").front().why.code == errc::in_doubt);
}

TEST_CASE("an engine learns in a turn that its message was refused, once, although it restarts") {
  const auto review = [](const hanse::durable_context& context) {
    std::string refused;
    for (auto page = context.given_up(); !page.empty(); page = context.given_up(page.back().number))
      for (const auto& message : page) {
        if (message.why.code == hanse::errc::in_doubt) continue; // a person has to look at the receiver
        refused += std::get<0>(*hanse::decode_body<std::string>(message.body));
        context.drop_given_up(message.number);
      }
    return refused;
  };
  world w{test::seed()};
  w.start("client");
  host_account(w, "b"); // speaks another protocol
  const script handle = [&](scripted& e, const std::string& word) {
    return word == "review" ? e.note('<' + review(e.context) + '>') : forwarder(w)(e, word);
  };
  const std::function<void(scripted&)> start = [](scripted& e) { e.context.on_given_up(std::string{"review"}); };
  w.start("a", [&](node& n) {
    REQUIRE(n.spawn_engine<scripted_actor, scripted>({.key = w.key("engine a")}, handle, start));
  });
  run(w, "a", "to b x", reliably);
  w.run_for(5000);
  reboot(w, "a");
  run(w, "a", "to b y", reliably);
  w.run_for(5000);
  CHECK(run(w, "a", "") == "<x><y>");
  CHECK(given_up_at(w, "a").empty());
}

TEST_CASE("a timer that keeps failing is given up, and can be sent again when its engine is mended") {
  bool is_mended = false;
  world w{test::seed()};
  w.start("client");
  host_script(w, "a", [&](scripted& e, const std::string& word) {
    if (word == "set") e.context.set_timer("t", 1s, std::string{" rings"});
    if (word == " rings" && !is_mended) throw std::runtime_error{"a bug"};
    return e.note(word);
  });
  run(w, "a", "set");
  w.run_for(5000);
  const auto kept = given_up_at(w, "a");
  REQUIRE(kept.size() == 1);
  CHECK(kept[0].receiver == id_of(w, "a"));
  CHECK(mentions(kept[0].why.detail, "a bug"));
  is_mended = true;
  REQUIRE(send_again(w["a"], id_of(w, "a"), kept[0].number));
  w.run_for(5000);
  CHECK(run(w, "a", "") == "set rings");
}

TEST_CASE("a hundred dead receivers delay a message to a healthy one by seconds, and calls to their sender work") {
  world w{test::seed()};
  w.start("client");
  host_script(w, "a", forwarder(w));
  host_script(w, "healthy", only_note);
  w.start("dead", [&w](node& n) {
    for (int i = 0; i < 100; ++i)
      REQUIRE(
          n.spawn_engine<scripted_actor, scripted>({.key = w.key("engine " + std::to_string(i))}, script{only_note}));
  });
  w.run_for(2000);
  w.crash("dead");
  const auto sender = w["client"].remote<scripted_actor>(id_of(w, "a"));
  for (int i = 0; i < 100; ++i) w.call<std::string>(sender, run_atom_v, "to " + std::to_string(i) + " x");
  w.run_for(500);
  for (const auto* wanted : {"x", "xx", "xxx"}) { // also when the messages to the dead are repeated
    const auto before = w.now_ms();
    CHECK(run(w, "a", "to healthy x", reliably).empty());
    CHECK(w.now_ms() - before < 3000);
    w.run_for(3000);
    CHECK(run(w, "healthy", "") == wanted);
    w.run_for(26'000);
  }
  for (int second = 0; second < 40; ++second) { // the repetitions delay nothing
    const auto before = w.now_ms();
    run(w, "a", "", reliably);
    CHECK(w.now_ms() - before < 1000);
    w.run_for(1000);
  }
  w.restart("dead");
  w.run_for(40'000);
  CHECK(run(w, "99", "") == "x");
}

TEST_CASE("a full outbox uses up no restart of a supervised engine, and does not keep it from starting") {
  world w{test::seed()};
  w.start("client");
  w.start("a");
  const script fill = [&w](scripted& e, const std::string& size) {
    if (!size.empty()) tell_reliably(e, id_of(w, "away"), std::string(std::stoul(size), 'x'));
    return "sent";
  };
  const std::function<void(scripted&)> greet = [&w](scripted& e) {
    tell_reliably(e, id_of(w, "away"), std::string(900'000, 'x'));
  };
  REQUIRE(w["a"].supervise_engine<scripted_actor, scripted>(0, {.key = w.key("engine a")}, fill, greet));
  auto said = run(w, "a", "");
  for (int i = 0; i < 100 && said == "sent"; ++i) said = run(w, "a", "900000");
  CHECK(mentions(said, "table_full"));
  CHECK(run(w, "a", "") == "sent");
}

TEST_CASE("an idempotency key moves with its engine, and an undone turn does not use it up") {
  bool fails = true;
  world w{test::seed()};
  w.start("client");
  w.start("b");
  const script handle = [&fails](scripted& e, const std::string& word) {
    if (std::exchange(fails, false)) throw std::runtime_error{"undone"};
    return e.note(word);
  };
  host_script(w, "a", handle);
  const remote_options once{.idempotency_key = 7}, once_reliably{.reliable = true, .idempotency_key = 7};
  CHECK(mentions(run(w, "a", "x", once), "undone"));
  CHECK(run(w, "a", "x", once) == "x");
  reboot(w, "a");
  CHECK(run(w, "a", "x", once_reliably) == "x");
  REQUIRE(w["b"].spawn_engine<scripted_actor, scripted>(move_data(w, w.key("engine a"), "a", "b"), handle));
  CHECK(run(w, "a", "x", once_reliably) == "x");
  CHECK(mentions(run(w, "a", "y", once), "another request"));
  CHECK(run(w, "a", "") == "x");
}

namespace {

/// A plain engine that counts its payments.
struct plain_till {
  explicit plain_till(int* payments) : payments(payments) {}
  scripted_actor::behavior_type make_behavior() const {
    return {[payments = payments](run_atom, const std::string& word) {
              *payments += word == "pay" ? 1 : 0;
              return word;
            },
            [](const std::string&) {}};
  }
  int* payments;
};

} // namespace

TEST_CASE("an idempotency key outlives a start with a clock that is ahead") {
  world w{test::seed()};
  w.start("client");
  int runs = 0;
  bool is_durable = false;
  SUBCASE("at a plain engine") {}
  SUBCASE("at a durable engine") {
    is_durable = true;
  }
  const script handle = [&runs](scripted&, const std::string& word) {
    runs += word == "pay" ? 1 : 0;
    return word;
  };
  w.start("a", [&](node& n) {
    const engine_options options{.key = w.key("engine a")};
    if (is_durable)
      REQUIRE(n.spawn_engine<scripted_actor, scripted>(options, handle));
    else
      REQUIRE(n.spawn_engine<scripted_actor, plain_till>(options, &runs));
  });
  const remote_options once{.idempotency_key = 7};
  REQUIRE(run(w, "a", "pay", once) == "pay");
  w.run_for(2000);
  w.set_clock("a", std::int64_t{8} * 86'400'000);
  reboot(w, "a");
  w.run_for(120'000);
  REQUIRE(w.ask<std::string>(w["a"].remote<scripted_actor>(id_of(w, "a"), {.idempotency_key = 8}), run_atom_v,
                             std::string{"other"}));
  w.run_for(2000);
  w.set_clock("a", 0);
  reboot(w, "a");
  w.run_for(60'000);
  CHECK(run(w, "a", "pay", once) == "pay");
  CHECK(runs == 1);
}

TEST_CASE("an idempotency key is refused unless its caller is the same after a restart") {
  world w{test::seed()};
  w.start("client");
  host_script(w, "a", only_note);
  const auto pay_as = [&w](engine_options caller) {
    const auto engine = w["client"].spawn_engine<scripted_actor, scripted>(std::move(caller), script{only_note});
    REQUIRE(engine);
    const auto bank = w["client"].remote<scripted_actor>(id_of(w, "a"), {.idempotency_key = 7}, engine->id);
    return w.ask<std::string>(bank, run_atom_v, std::string{"x"});
  };
  const auto refused = pay_as({});
  REQUIRE_FALSE(refused);
  CHECK(mentions(to_string(refused.error()), "give the calling engine a `key`"));
  for (int run = 0; run < 2; ++run) {
    CHECK(pay_as({.key = w.key("shop")}) == "x");
    w.crash("client");
    w.restart("client");
  }
}

TEST_CASE("neither a stranger nor a neighbour ends an engine with an error, but the program that spawned it can") {
  world w{test::seed()};
  const script refuse = [](scripted& e, const std::string& word) -> caf::result<std::string> {
    if (word == "fail") return caf::make_error(caf::sec::invalid_argument);
    return e.note(word);
  };
  w.start("client");
  host_script(w, "a", refuse);
  const auto a = id_of(w, "a");
  REQUIRE(w["a"].spawn_engine<scripted_actor, scripted>({.key = w.key("engine neighbour")}, script{only_note}));
  const auto of_stranger = caf::actor_cast<caf::actor>(w["client"].remote<scripted_actor>(a));
  const auto of_neighbour = caf::actor_cast<caf::actor>(w["a"].remote<scripted_actor>(a, {}, id_of(w, "neighbour")));
  REQUIRE(run(w, "a", "1") == "1");
  for (const auto& handle : {of_stranger, of_neighbour}) {
    const auto engine = caf::actor_cast<caf::strong_actor_ptr>(handle); // also the sender, which gets the result
    compat::deliver(engine, engine, caf::make_message_id(), caf::make_message(run_atom_v, std::string{"fail"}),
                    nullptr);
    compat::anon_send(handle, caf::make_error(caf::sec::invalid_argument));
    w.run_for(1000);
    CHECK(run(w, "a", "") == "1");
  }
  caf::anon_send_exit(w["a"].remote<scripted_actor>(a), caf::exit_reason::user_shutdown);
  w.run_for(1000);
  CHECK(w["a"].local_engines()->size() == 1);
}

TEST_CASE("an undone turn leaves no child, and a durable child does nothing before its parent's commit") {
  int starts = 0;
  world w{test::seed()};
  w.start("client");
  const std::function<void(scripted&)> begin = [&](scripted& child) {
    ++starts;
    CHECK(stored_values(w["a"], id_of(w, "a"), "seen", "", 1)->size() == 1);
    child.note("born");
  };
  host_script(w, "a", [&](scripted& e, const std::string& word) {
    REQUIRE(e.context.spawn_engine<scripted_actor, scripted>({.key = w.key("engine child")}, script{only_note}, begin));
    REQUIRE(e.context.spawn_engine<scripted_actor, plain_echo>({}));
    if (word == "!") throw std::runtime_error{"undone"};
    return e.note(word);
  });
  w.set_commit_time("a", 50, 50);
  CHECK(mentions(run(w, "a", "!", reliably), "was rejected"));
  w.run_for(1000);
  CHECK(w["a"].local_engines()->size() == 1);
  CHECK(stored_engines(w["a"])->size() == 1);
  CHECK(run(w, "a", "x", reliably) == "x");
  CHECK(run(w, "child", "") == "born");
  CHECK(starts == 1);
  CHECK(w["a"].local_engines()->size() == 3);
}

TEST_CASE("a large message is tried again like any other, and is set aside without its body") {
  int tries = 0;
  world w{test::seed()};
  w.start("client");
  host_script(w, "a", [&tries](scripted&, const std::string& word) {
    if (++tries != 3) throw std::runtime_error{"undone"};
    return std::to_string(word.size());
  });
  CHECK(run(w, "a", std::string(1'500'000, 'x'), reliably) == "1500000");
  CHECK(mentions(run(w, "a", std::string(1'500'000, 'y'), reliably), "was rejected"));
  const auto kept = set_aside_messages(w["a"], id_of(w, "a"));
  REQUIRE(kept);
  REQUIRE(kept->size() == 1);
  CHECK(kept->front().body.empty());
}

TEST_CASE("large messages of a durable engine arrive once and in order, whenever either node crashes") {
  world w{test::seed()};
  w.start("client");
  host_script(w, "a", large_sender(w));
  host_script(w, "b", note_first_letter);
  w.run_for(1000);
  std::string wanted;
  for (time_ms delay_ms = 0; delay_ms < 300; delay_ms += 40) {
    REQUIRE(run(w, "a", "xYz", reliably).empty());
    wanted += "xYz";
    w.run_for(delay_ms);
    reboot(w, delay_ms % 80 == 0 ? "b" : "a");
    w.run_for(70'000);
  }
  CHECK(run(w, "b", "") == wanted);
  CHECK(given_up_at(w, "a").empty());
  REQUIRE(w["a"].release(id_of(w, "a"), true));
  CHECK(read_engine_data(w["a"], id_of(w, "a"), {}, 1 << 30)->size() < 5); // no part of them is left
}

TEST_CASE("a large message is sent again if its receiver restarts between its pieces and its commit") {
  world w{test::seed()};
  w.start("client");
  host_script(w, "a", large_sender(w));
  bool is_handled = false;
  host_script(w, "b", [&is_handled](scripted& e, const std::string& word) {
    is_handled = true;
    return note_first_letter(e, word);
  });
  w.run_for(1000);
  w.set_commit_time("b", 500, 500);
  REQUIRE(run(w, "a", "X").empty());
  REQUIRE(w.run_until([&] { return is_handled; }));
  reboot(w, "b");
  w.run_for(70'000);
  CHECK(run(w, "b", "") == "X");
  CHECK(given_up_at(w, "a").empty());
}

TEST_CASE("a large message that is given up is kept whole, and can be sent again") {
  world w{test::seed()};
  w.start("client");
  host_script(w, "a", large_sender(w));
  REQUIRE(run(w, "a", "X").empty());
  sleep_through(w, {"a", "client"}, 14 * day_ms);
  w.run_for(1000);
  const auto kept = given_up_at(w, "a");
  REQUIRE(kept.size() == 1);
  CHECK((kept[0].body == *encode_body(large_text("X"))));
  CHECK(stored_engines(w["a"])->front().bytes > 2'000'000);
  host_script(w, "b", note_first_letter);
  REQUIRE(send_again(w["a"], id_of(w, "a"), kept[0].number));
  w.run_for(10'000);
  CHECK(run(w, "b", "") == "X");
  CHECK(stored_engines(w["a"])->front().bytes == 0);
}

TEST_CASE("a durable engine's reliable message to a domain is given up with the reason, and no member gets it") {
  world w{test::seed()};
  w.start("client");
  identity domain;
  host_script(w, "a", [&domain](scripted& e, const std::string& word) {
    tell_reliably(e, domain, word);
    return std::string{};
  });
  w.start("b");
  domain = w.domain("lab", {"b", "a"});
  REQUIRE(
      w["b"].spawn_engine<scripted_actor, scripted>({.key = w.key("engine b"), .serves = {domain}}, script{only_note}));
  w.run_for(2000);
  REQUIRE(run(w, "a", "x").empty());
  w.run_for(5000);
  const auto kept = given_up_at(w, "a");
  REQUIRE(kept.size() == 1);
  CHECK(mentions(kept[0].why.detail, "to one engine, not to a domain"));
  CHECK(run(w, "b", "").empty());
}

TEST_CASE("a caller that is not durable does not wait for the dead receivers of the engines that it calls") {
  world w{test::seed()};
  w.start("client");
  for (const auto* name : {"a", "b"}) host_script(w, name, forwarder(w));
  w.run_for(1000);
  for (int i = 0; i < 60; ++i) {
    const auto before = w.now_ms();
    REQUIRE(run(w, i % 2 == 0 ? "a" : "b", "to " + std::to_string(i) + " x", reliably).empty());
    CHECK(w.now_ms() - before < 3000);
  }
}

} // namespace durable_test
