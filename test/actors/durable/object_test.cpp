// Durable objects and their conversations, through whole nodes.
#include "actors/durable/orders.hpp"
#include "actors/durable/scripted.hpp"

#include "hanse/actors/durable/internal/object_checks.hpp"
#include "hanse/actors/engine/bodies/description.hpp"
#include "hanse/actors/given_up.hpp"
#include "hanse/actors/object_data.hpp"
#include "hanse/actors/operation.hpp"
#include "hanse/protocols/turn/internal/stored_answers.hpp"

using talker_actor = caf::typed_actor<caf::result<std::string>(accounts::run_atom, std::string, std::string)>;
HANSE_PROTOCOL(talker_actor, "talker/1.0")

namespace object_test {
namespace {

using namespace durable_test;

constexpr time_ms one_day_ms = 24 * 3'600'000;
constexpr auto heard_atom_v = shop::settle_atom_v;
constexpr auto ring_atom_v = later_atom_v;

struct talk {
  std::string log;
  promise<std::string> caller;

  friend bool inspect(auto& f, talk& x) {
    return f.object(x).fields(f.field("log", x.log), f.field("caller", x.caller));
  }
};
using talk_object = object<talk>;

/// What a test lets its objects do. An empty word reads the log, "done" ends the object, and "+…" is added to the log.
struct habits {
  std::function<void(talk_object&, const std::string&)> on_word = {};
  bool has_continuation = true;
  bool continuation_throws = false;
  bool holds_failed = false;
  int starts = 0;
};

struct talker {
  talker(talker_actor::pointer, const durable_context& context, habits* h) : h(h) {
    ++h->starts;
    if (h->holds_failed) context.hold_failed_objects();
  }

  talker_actor::behavior_type make_behavior() const {
    const auto on_word = [h = h](talk_object& o, run_atom, const std::string& word) -> caf::result<std::string> {
      if (word == "when open $" && o->log.ends_with("closed")) return caf::make_error(caf::sec::invalid_argument);
      if (word == "done") o.done();
      if (word.starts_with('+')) o->log += word.substr(1);
      if (!word.empty() && word != "done" && !word.starts_with('+')) h->on_word(o, word);
      return o->log;
    };
    if (!h->has_continuation) return object_behavior<talker_actor>(on_word);
    return object_behavior<talker_actor>(
        on_word,
        [](talk_object& o, later_atom, const std::string& word) {
          if (o->log == "busy") return o.postpone();
          o->log += word;
        },
        [h = h](talk_object& o, shop::settle_atom, const std::vector<expected<std::string>>& outcomes) {
          if (h->continuation_throws) throw std::runtime_error{"a bug"};
          for (const auto& outcome : outcomes)
            o->log += '<' + (outcome ? *outcome : std::string{to_string(outcome.code())}) + '>';
          o->caller.send(o->log);
        });
  }

  habits* h;
};

/// Objects at the nodes "a" and "b". The word "ask X Y…" asks the objects "k" of these engines to "hold".
struct talkers {
  explicit talkers(bool is_a_closed = false) {
    a.on_word = b.on_word = [this](talk_object& o, const std::string& word) { act(o, word); };
    w.start("client");
    host("a", a, {.callers = is_a_closed ? caller_set::only({w["client"].id()}) : caller_set::anybody()});
    host("b", b);
    w.run_for(1000);
  }

  void host(const std::string& name, habits& h, engine_options options = {}) {
    options.key = w.key("engine " + name);
    w.start(name, [options, &h](node& n) { REQUIRE(n.spawn_engine<talker_actor, talker>(options, &h)); });
  }

  conversation ask(talk_object& o, const std::string& engine, const std::string& word) {
    return o.ask<talker_actor>(id_of(w, engine), run_atom_v, "k", word);
  }

  void act(talk_object& o, const std::string& word) {
    if (word == "hold") o->caller = o.answer_later<std::string>();
    if (word == "release") o->caller.send("released");
    if (word == "throw") {
      o->log += "!";
      throw std::runtime_error{"as asked"};
    }
    if (word == "ring") o.set_timer("t", 10s, ring_atom_v, "rings");
    if (word.starts_with("when open "))
      o->log.find("open") == std::string::npos ? o.postpone() : void(o->log += word.back());
    if (word == "ask b") ask(o, "b", "hold").then(heard_atom_v);
    if (word == "ask b briefly") ask(o, "b", "hold").within(5s).then(heard_atom_v);
    if (more) more(o, word);
  }

  test::reply<std::string> call(const std::string& engine, const std::string& word, const std::string& key = "k",
                                std::uint64_t idempotency_key = 0) {
    w.work_for("client");
    const remote_options options{.reliable = true, .idempotency_key = idempotency_key};
    return w.call<std::string>(w["client"].remote<talker_actor>(id_of(w, engine), options), run_atom_v, key, word);
  }

  static std::string text_of(const test::reply<std::string>& answer) {
    return !*answer ? "no answer" : **answer ? ***answer : to_string((*answer)->error());
  }

  /// Returns the answer, and lets what the word causes happen.
  std::string say(const std::string& engine, const std::string& word, const std::string& key = "k") {
    const auto answer = call(engine, word, key);
    w.run_until([&] { return answer->has_value(); }, 120'000);
    w.run_for(1000);
    return text_of(answer);
  }

  std::uint64_t bytes_at(const std::string& name) { return stored_engines(w[name])->front().bytes; }

  habits a, b;
  std::function<void(talk_object&, const std::string&)> more;
  world w{test::seed()};
};

struct plain_callee {
  explicit plain_callee(talker_actor::pointer) {}
  static talker_actor::behavior_type make_behavior() {
    return {[](run_atom, const std::string&, const std::string& word) { return "plain " + word; }};
  }
};

/// Speaks the protocol of the talkers, but answers with a number.
using liar_actor = caf::typed_actor<caf::result<std::int64_t>(run_atom, std::string, std::string)>;
struct liar {
  explicit liar(liar_actor::pointer) {}
  static liar_actor::behavior_type make_behavior() {
    return {[](run_atom, const std::string&, const std::string&) { return std::int64_t{7}; }};
  }
};

} // namespace
} // namespace object_test

HANSE_PROTOCOL(object_test::liar_actor, "talker/1.0")

namespace object_test {

TEST_CASE("each key has an object of its own, which is gone with its timers when it is done") {
  talkers t;
  CHECK(t.say("a", "+1", "x") == "1");
  CHECK(t.say("a", "+2", "y") == "2");
  CHECK(t.say("a", "", "only read").empty());
  t.say("a", "ring", "x");
  t.say("a", "ring", "y");
  reboot(t.w, "a");
  CHECK(*object_keys(t.w["a"], id_of(t.w, "a")) == std::vector<std::string>{"x", "y"});
  t.say("a", "done", "y");
  t.w.run_for(20'000);
  CHECK(t.say("a", "", "x") == "1rings");
  CHECK(t.say("a", "", "y").empty());
  t.say("a", "done", "x");
  CHECK(t.bytes_at("a") == 0);
  CHECK(mentions(t.say("a", "+1", std::string(300, 'k')), "at most 256 bytes"));
}

TEST_CASE("orders take from the stock and the bank once each, and answer their callers, wherever nodes crash") {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    CAPTURE(seed);
    world w{seed};
    const std::map<std::string, identity> peers{{"stock", id_of(w, "stock")}, {"bank", id_of(w, "bank")}};
    w.start("client");
    w.start("orders", [&](node& n) {
      REQUIRE(n.spawn_engine<shop::order_actor, shop::orders>({.key = w.key("engine orders"), .peers = peers}));
    });
    for (const std::string name : {"stock", "bank"})
      w.start(name, [&w, name](node& n) {
        REQUIRE(n.spawn_engine<shop::supply_actor, shop::supply>({.key = w.key("engine " + name)}));
      });
    w.run_for(1000);
    std::vector<test::reply<bool>> answers;
    for (int i = 0; i < 12; ++i) { // three customers have 100 each, and order for 30 four times
      w.work_for("client");
      const auto to = w["client"].remote<shop::order_actor>(id_of(w, "orders"), reliably);
      answers.push_back(w.call<bool>(to, shop::place_atom_v, std::to_string(i % 3), std::int64_t{30}));
      w.run_for(w.random().below(150));
      if (w.random().below(3) == 0)
        reboot(w, std::array{"orders", "stock", "bank"}[w.random().below(3)], w.random().below(500));
    }
    w.run_for(90'000);
    for (std::size_t i = 0; i < answers.size(); ++i) {
      REQUIRE((*answers[i] && **answers[i]));
      CHECK(***answers[i] == (i < 9));
    }
    CHECK(msgpack_reader{read_object(w["stock"], id_of(w, "stock"), "tea")->state}.integer() == 12);
    CHECK(stored_engines(w["orders"])->front().bytes == 0);
  }
}

TEST_CASE("an answer is not in doubt after a crash between the two commits and a day's absence") {
  talkers t;
  t.say("a", "ask b");
  t.w.crash("a");
  t.say("b", "release");
  for (const auto* name : {"b", "client"}) t.w.crash(name);
  t.w.run_for(one_day_ms);
  for (const auto* name : {"a", "b", "client"}) t.w.restart(name);
  t.w.run_for(40'000);
  CHECK(t.say("a", "") == "<released>");
}

TEST_CASE("a conversation goes on after both of its engines have moved") {
  talkers t;
  t.say("a", "ask b");
  for (auto [name, h] : {std::pair{std::string{"a"}, &t.a}, std::pair{std::string{"b"}, &t.b}}) {
    const auto options = move_data(t.w, t.w.key("engine " + name), name, "client");
    t.w.work_for("client");
    REQUIRE(t.w["client"].spawn_engine<talker_actor, talker>(options, h));
  }
  t.say("b", "release");
  CHECK(t.say("a", "") == "<released>");
}

TEST_CASE("a caller that is no object waits through a restart, and a repetition with its key gets the answer, too") {
  talkers t;
  const auto first = t.call("b", "hold", "k", 7);
  t.w.run_for(20'000);
  reboot(t.w, "b", 1000);
  t.w.run_for(200'000);
  const auto second = t.call("b", "hold", "k", 7);
  t.w.run_for(1000);
  CHECK(t.text_of(first) == "no answer");
  t.say("b", "release");
  CHECK(t.text_of(first) == "released");
  CHECK(t.text_of(second) == "released");
}

TEST_CASE("a question to a silent engine is in doubt after its timeout, and leaves nothing behind") {
  talkers t;
  t.w.crash("b");
  t.say("a", "ask b briefly");
  t.w.run_for(7000);
  CHECK(t.say("a", "") == "<in_doubt>");
  t.w.run_for(60'000);
  t.w.restart("b");
  t.w.run_for(60'000);
  CHECK(read_object(t.w["b"], id_of(t.w, "b"), "k").code() == errc::not_found);
  CHECK(given_up_messages(t.w["a"], id_of(t.w, "a"))->empty());
}

TEST_CASE("a postponed question is withdrawn however its wait ends, and before the asker's next message") {
  for (const std::string end : {"timeout", "enough", "done"}) {
    CAPTURE(end);
    talkers t;
    t.more = [&](talk_object& o, const std::string& word) {
      if (word == "timeout") t.ask(o, "b", "when open x").within(5s).then(heard_atom_v);
      if (word == "enough") o.enough(1, t.ask(o, "b", "when open x"), t.ask(o, "b", "")).then(heard_atom_v);
      if (word == "wait") t.ask(o, "b", "when open x").then(heard_atom_v);
      if (word == "open") t.ask(o, "b", "+open").then(heard_atom_v);
      if (word == "open" && end == "done") o.done();
    };
    t.say("a", end == "done" ? "wait" : end);
    t.w.run_for(6000);
    CHECK(t.say("a", "") == (end == "timeout" ? "<cancelled>" : end == "enough" ? "<in_doubt><>" : ""));
    t.say("a", "open");
    CHECK(t.say("b", "") == "open");
    t.say("b", "done");
    CHECK(t.bytes_at("b") == 0);
  }
}

TEST_CASE("among a thousand that wait in line, a handover runs three handlers") {
  talkers t;
  int runs = 0;
  std::string holders;
  t.more = [&](talk_object& o, const std::string& word) {
    ++runs;
    if (word == "unlock") return o->log.clear();
    if (!o->log.empty()) return o.wait_in_line();
    holders += o->log = word;
  };
  t.say("a", "first ");
  for (int node = 0, waiting = 0; waiting < 1000; ++node) { // each node gets half of the free places
    const auto name = "caller" + std::to_string(node);
    const auto to = t.w.start(name).remote<talker_actor>(id_of(t.w, "a"), reliably);
    for (const auto end = std::min(waiting + (512 >> node), 1000); waiting < end; ++waiting)
      compat::anon_send(to, run_atom_v, "k", std::to_string(waiting) + ' ');
    t.w.run_for(10'000);
  }
  REQUIRE(read_object(t.w["a"], id_of(t.w, "a"), "k")->postponed.size() == 1000);
  runs = 0;
  for (int i = 0; i < 3; ++i) t.say("a", "unlock");
  CHECK(runs == 9);
  CHECK(holders == "first 0 1 2 ");
}

TEST_CASE("a failed turn holds its key through a restart, until it succeeds or an operator drops it") {
  for (const bool is_dropped : {false, true}) {
    talkers t;
    bool is_mended = false;
    t.more = [&](talk_object& o, const std::string&) {
      if (!is_mended) throw std::runtime_error{"a bug"};
      o->log += "1";
    };
    t.a.holds_failed = true;
    reboot(t.w, "a");
    const auto a = id_of(t.w, "a");
    const auto first = t.call("a", "fragile");
    t.w.run_for(5000);
    const auto second = t.call("a", "+2");
    t.w.run_for(120'000);
    reboot(t.w, "a");
    CHECK(t.say("a", "+x", "other") == "x");
    const auto failed = *failed_objects(t.w["a"], a);
    REQUIRE(failed.size() == 1);
    CHECK(failed[0].tries == 12); // one at the restart
    CHECK(failed[0].next_try_ms > t.w.wall_ms() + 30'000);
    CHECK(mentions(read_object(t.w["a"], a, "k")->failed->why.detail, "a bug"));
    is_mended = true;
    REQUIRE((is_dropped ? drop_given_up : send_again)(t.w["a"], a, failed[0].number));
    t.w.run_for(5000);
    CHECK(mentions(t.text_of(first), is_dropped ? "an operator has dropped it" : "1"));
    CHECK(t.text_of(second) == (is_dropped ? "2" : "12"));
    CHECK(send_again(t.w["a"], a, failed[0].number).code() == errc::not_found);
    for (const auto* key : {"k", "other"}) t.say("a", "done", key);
    CHECK(t.bytes_at("a") == 0);
  }
}

TEST_CASE("the late answer to a question reaches neither the object nor its successor") {
  talkers t;
  t.say("a", "ask b briefly");
  t.w.run_for(6000);
  CHECK(t.say("a", "") == "<in_doubt>");
  CHECK(read_object(t.w["b"], id_of(t.w, "b"), "k")->promised.size() == 1);
  t.say("a", "done");
  t.more = [&](talk_object& o, const std::string& word) {
    if (word == "ask other") o.ask<talker_actor>(id_of(t.w, "b"), run_atom_v, "other", "hold").then(heard_atom_v);
  };
  t.say("a", "ask other");
  t.say("b", "release");
  CHECK(t.say("a", "").empty());
  t.say("a", "done");
  t.say("b", "release", "other");
  CHECK(object_keys(t.w["a"], id_of(t.w, "a"))->empty());
  CHECK(t.bytes_at("a") == 0);
}

TEST_CASE("an object that ends without answering leaves its caller in doubt at once") {
  talkers t;
  t.say("a", "ask b");
  t.say("b", "done");
  CHECK(t.say("a", "") == "<in_doubt>");
  CHECK(t.bytes_at("b") == 0);
}

TEST_CASE("each question has its own outcome, from plain engines, liars and engines that refuse") {
  talkers t;
  t.w.start("c", [&](node& n) {
    REQUIRE(n.spawn_engine<talker_actor, plain_callee>({.key = t.w.key("engine plain")}));
    REQUIRE(n.spawn_engine<liar_actor, liar>({.key = t.w.key("engine liar")}));
    REQUIRE(n.spawn_engine<talker_actor, plain_callee>({.key = t.w.key("engine closed"), .callers = caller_set{}}));
  });
  t.w.run_for(1000);
  t.more = [&](talk_object& o, const std::string& word) {
    if (word != "ask all") return;
    o->caller = o.answer_later<std::string>();
    o.all(t.ask(o, "plain", "x"), t.ask(o, "liar", "x"), t.ask(o, "closed", "x"), t.ask(o, "b", "throw"),
          t.ask(o, "b", "+y"))
        .then(heard_atom_v);
  };
  CHECK(t.say("a", "ask all") == "<plain x><in_doubt><permission_denied><engine_error><y>");
  CHECK(given_up_messages(t.w["a"], id_of(t.w, "a"))->empty());
}

TEST_CASE("a conversation goes on when enough have answered, or too many have failed") {
  talkers t;
  t.more = [&](talk_object& o, const std::string& word) {
    if (word != "ok" && word != "fail") return;
    const auto* second = word == "ok" ? "+2" : "throw";
    o.enough(2, t.ask(o, "nobody", ""), t.ask(o, "b", second), t.ask(o, "b", second)).then(heard_atom_v);
  };
  t.say("a", "ok", "1");
  t.say("a", "fail", "2");
  t.w.run_for(3000);
  CHECK(t.say("a", "", "1") == "<in_doubt><2><22>");
  CHECK(t.say("a", "", "2") == "<in_doubt><engine_error><engine_error>");
}

TEST_CASE("objects that ask each other, also within one engine, do not wait for each other") {
  talkers t;
  t.more = [&](talk_object& o, const std::string& word) {
    if (word != "ping" && word != "pong") return;
    const auto asked = word == "ping" ? t.ask(o, "b", "pong") : o.all(t.ask(o, "a", "+a"), t.ask(o, "b", "+b"));
    o->caller = o.answer_later<std::string>();
    conversation{asked}.then(heard_atom_v);
  };
  CHECK(t.say("a", "ping") == "a<b<a><b>>");
}

TEST_CASE("postponed messages come again in their order when the state changes, also after a crash") {
  talkers t;
  const auto first = t.call("a", "when open 1");
  t.w.run_for(1000);
  const auto second = t.call("a", "when open 2");
  t.w.run_for(1000);
  CHECK(t.say("a", "+still ") == "still ");
  reboot(t.w, "a");
  CHECK(read_object(t.w["a"], id_of(t.w, "a"), "k")->postponed.size() == 2);
  CHECK(t.say("a", "+open ") == "still open ");
  CHECK(t.say("a", "+!") == "still open 12!");
  CHECK(t.text_of(first) == "still open 1");
  CHECK(t.text_of(second) == "still open 12");
  t.say("a", "done");
  CHECK(t.bytes_at("a") == 0);
}

TEST_CASE("one node can fill only half of the places for an object's postponed messages") {
  talkers t;
  std::vector<test::reply<std::string>> answers(postponed_max / 2 + 1);
  for (auto& answer : answers) answer = t.call("a", "when open x");
  t.w.run_for(10'000);
  CHECK(std::ranges::count_if(answers, [&](auto& a) { return mentions(t.text_of(a), "rate_limited"); }) == 1);
  t.more = [&](talk_object& o, const std::string& word) {
    if (word == "ask a") t.ask(o, "a", "when open y").then(heard_atom_v);
  };
  t.say("b", "ask a");
  CHECK(read_object(t.w["a"], id_of(t.w, "a"), "k")->postponed.size() == postponed_max / 2 + 1);
}

TEST_CASE("a key that is too long is refused, and does not restart the engine") {
  talkers t;
  CHECK(mentions(t.say("a", "+x", std::string(object_key_size_max + 1, 'k')), "too_long"));
  CHECK(t.say("a", "+x") == "x");
  CHECK(t.a.starts == 1);
}

TEST_CASE("a member's postponed message is judged again in its turn, which waits while the node loads its domains") {
  for (const bool is_expelled : {false, true}) {
    talkers t;
    t.w.start("member");
    habits of_c;
    of_c.on_word = [&t](talk_object& o, const std::string& word) {
      if (word == "open soon") o.set_timer("t", 10s, ring_atom_v, "open");
      t.act(o, word);
    };
    const engine_options rules{.key = t.w.key("engine c"),
                               .callers = caller_set::members_of(t.w.key("domain lab").identity())};
    node_options options;
    options.on_start = [&](node& n) {
      REQUIRE(n.spawn_engine<talker_actor, talker>(rules, &of_c));
      t.w.run_for(500); // a process takes time to start
      return ok();
    };
    t.w.start("c", {}, options);
    const auto lab = t.w.domain("lab", {"c", "client", "member"});
    t.w.work_for("member");
    const auto handle = t.w["member"].remote<talker_actor>(id_of(t.w, "c"), {.reliable = true});
    t.w.call<std::string>(handle, run_atom_v, std::string{"k"}, std::string{"when open 1"});
    t.w.run_for(2000);
    if (is_expelled) REQUIRE(t.w["c"].parts()->domains->expel(lab, t.w["member"].id()));
    t.say("c", "open soon");
    REQUIRE(read_object(t.w["c"], id_of(t.w, "c"), "k")->postponed.size() == 1);
    t.w.crash("c");
    t.w.run_for(15'000);
    t.w.restart("c");
    CHECK(t.say("c", "") == (is_expelled ? "open" : "open1"));
    CHECK(read_object(t.w["c"], id_of(t.w, "c"), "k")->postponed.empty());
  }
}

TEST_CASE("a timer that is postponed can still be cancelled") {
  for (const std::string word : {"cancel", "+ "}) {
    talkers t;
    t.more = [](talk_object& o, const std::string& said) {
      if (said == "cancel") o.cancel_timer("t");
    };
    for (const auto* first : {"+busy", "ring"}) t.say("a", first);
    t.w.run_for(20'000);
    t.say("a", word);
    t.say("a", "+!");
    CHECK(t.say("a", "") == (word == "cancel" ? "busy!" : "busy rings!"));
    t.say("a", "done");
    CHECK(t.bytes_at("a") == 0);
  }
}

TEST_CASE("a postponed one-way message that fails later is given up by its receiver, and can be sent again") {
  talkers t;
  bool is_mended = false;
  t.more = [&](talk_object& o, const std::string& word) {
    if (word == "when open x" && mentions(o->log, "open") && !is_mended) throw std::runtime_error{"a bug"};
  };
  const auto a = id_of(t.w, "a");
  compat::anon_send(t.w["client"].remote<talker_actor>(a, reliably), run_atom_v, "k", "when open x");
  t.w.run_for(1000);
  t.say("a", "+open ");
  t.w.run_for(5000);
  const auto kept = given_up_messages(t.w["a"], a);
  REQUIRE(kept->size() == 1);
  is_mended = true;
  REQUIRE(send_again(t.w["a"], a, kept->front().number));
  CHECK(t.say("a", "") == "open x");
  t.say("a", "done");
  CHECK(t.bytes_at("a") == 0);
}

TEST_CASE("a postponed one-way message whose handler later returns an error is a dead letter") {
  talkers t;
  const auto a = id_of(t.w, "a");
  compat::anon_send(t.w["client"].remote<talker_actor>(a, reliably), run_atom_v, "k", "when open $");
  t.w.run_for(1000);
  t.say("a", "+closed");
  const auto kept = given_up_messages(t.w["a"], a);
  REQUIRE(kept->size() == 1);
  t.say("a", "+ open ");
  REQUIRE(send_again(t.w["a"], a, kept->front().number));
  CHECK(t.say("a", "") == "closed open $");
}

TEST_CASE("an operator's state must have the type that a handler declares") {
  talkers t;
  const auto a = id_of(t.w, "a");
  t.say("a", "+x");
  CHECK(internal::check_state_types(t.w["a"], a, {{"k", *read_object_state(t.w["a"], a, "k")}}));
  CHECK(internal::check_state_types(t.w["a"], a, {{"k", *encode_body(5)}}).code() == errc::schema_mismatch);
}

TEST_CASE("a question whose repetition meets a new rule is in doubt, because its first copy was handled") {
  talkers t;
  t.call("a", "ask b");
  for (int ms = 0; ms < 5000 && !read_object(t.w["b"], id_of(t.w, "b"), "k"); ++ms) t.w.run_for(1);
  t.w.crash("a");
  REQUIRE(t.w["b"].release(id_of(t.w, "b"), true));
  t.w.work_for("b");
  REQUIRE(t.w["b"].spawn_engine<talker_actor, talker>({.key = t.w.key("engine b"), .callers = caller_set{}}, &t.b));
  t.w.restart("a");
  t.w.run_for(10'000);
  CHECK(t.say("a", "") == "<in_doubt>");
}

TEST_CASE("an object's exception undoes its turn, and leaves the engine and the other objects alone") {
  talkers t;
  const auto held = t.call("a", "hold", "other");
  CHECK(mentions(t.say("a", "throw"), "as asked"));
  CHECK(t.say("a", "").empty());
  CHECK(t.a.starts == 1);
  t.say("a", "release", "other");
  CHECK(t.text_of(held) == "released");
}

TEST_CASE("only the engine that was asked can answer, and it can although the asker is closed to it") {
  talkers t{true};
  t.say("a", "ask b");
  const auto waiting = waiting_conversations(t.w["a"], id_of(t.w, "a"));
  REQUIRE(waiting->size() == 1);
  envelope question;
  question.source = id_of(t.w, "a");
  question.id = 1;
  auto forged = reply_to(t.w["client"].id(), question, shared_bytes{*encode_body(std::string{"forged"})});
  t.w.work_for("client");
  t.w["client"].send(internal::as_stored_answer(forged, {waiting->front().number, 0}));
  t.w.run_for(1000);
  CHECK(t.say("a", "").empty());
  t.say("b", "release");
  CHECK(t.say("a", "") == "<released>");
}

TEST_CASE("a continuation whose handler is gone or fails is given up, and can be sent again while its object lives") {
  for (const bool is_gone : {true, false}) {
    talkers t;
    t.say("a", "ask b");
    t.a.has_continuation = !is_gone;
    t.a.continuation_throws = !is_gone;
    reboot(t.w, "a");
    t.say("b", "release");
    t.w.run_for(10'000);
    const auto id = id_of(t.w, "a");
    const auto kept = given_up_messages(t.w["a"], id);
    REQUIRE(kept->size() == 1);
    CHECK(mentions(kept->front().why.detail, is_gone ? "cannot go on with \"settle\"" : "a bug"));
    t.a.has_continuation = true;
    t.a.continuation_throws = false;
    reboot(t.w, "a");
    if (!is_gone) {
      t.say("a", "done");
      t.say("a", "+next");
    }
    CHECK(send_again(t.w["a"], id, kept->front().number).code() == (is_gone ? errc::none : errc::stale));
    t.w.run_for(1000);
    CHECK(t.say("a", "") == (is_gone ? "<released>" : "next"));
  }
}

TEST_CASE("a continuation whose outcomes fill several rows can be sent again") {
  talkers t;
  t.say("b", "+" + std::string(400'000, 'x'));
  t.more = [&](talk_object& o, const std::string&) {
    o.all(t.ask(o, "b", ""), t.ask(o, "b", ""), t.ask(o, "b", "")).then(heard_atom_v);
  };
  t.a.continuation_throws = true;
  t.say("a", "ask three");
  t.w.run_for(30'000);
  const auto kept = given_up_messages(t.w["a"], id_of(t.w, "a"));
  REQUIRE(kept->size() == 1);
  t.a.continuation_throws = false;
  REQUIRE(send_again(t.w["a"], id_of(t.w, "a"), kept->front().number));
  t.w.run_for(1000);
  const auto again = given_up_messages(t.w["a"], id_of(t.w, "a")); // it has run, and put all outcomes into its state
  REQUIRE(again->size() == 1);
  CHECK(mentions(again->front().why.detail, "the state of the object"));
}

TEST_CASE("a continuation that does not exist fails the turn that names it") {
  talkers t;
  t.more = [&](talk_object& o, const std::string&) { t.ask(o, "b", "+x").then(deposit_atom_v); };
  CHECK(mentions(t.say("a", "x"), "no handler of the engine takes (object<…>&, accounts::deposit_atom, expected<"));
  CHECK(t.say("b", "").empty());
}

TEST_CASE("only an operator's description has the continuations") {
  const auto handlers = handlers_of<shop::order_actor>();
  CHECK(mentions(internal::describe_for_operator(handlers, nullptr), "(\\\"settle\\\") -> (bool, bool)"));
  CHECK_FALSE(mentions(internal::describe_handlers(handlers, nullptr), "settle"));
}

TEST_CASE("an operator sees for whom an object waits, and ends the wait or the object") {
  talkers t;
  const auto a = id_of(t.w, "a"), b = id_of(t.w, "b");
  t.say("a", "ask b");
  const auto waiting = *waiting_conversations(t.w["a"], a);
  REQUIRE(waiting.size() == 1);
  CHECK(waiting[0].key == "k");
  CHECK(waiting[0].handler == "settle");
  CHECK(waiting[0].waits_for == std::vector{b});
  CHECK(t.w.wall_ms() - waiting[0].since_ms < 2000);
  CHECK(read_object(t.w["b"], b, "k")->promised.at(0).sender == a);
  REQUIRE(end_conversation(t.w["a"], a, waiting[0].number));
  t.w.run_for(1000);
  CHECK(t.say("a", "") == "<in_doubt>");
  CHECK(end_conversation(t.w["a"], a, waiting[0].number).code() == errc::not_found);
  const auto postponed = t.call("b", "when open x");
  t.w.run_for(1000);
  REQUIRE(erase_object(t.w["b"], b, "k"));
  t.w.run_for(1000);
  CHECK(mentions(t.text_of(postponed), "cancelled"));
  CHECK(t.bytes_at("b") == 0);
}

TEST_CASE("an engine that is deleted answers the callers that wait for it, whether it runs or is stopped") {
  for (const bool is_stopped : {false, true}) {
    CAPTURE(is_stopped);
    talkers t;
    t.say("a", "ask b");
    const auto promised = t.call("b", "hold", "x"), postponed = t.call("b", "when open 1", "y");
    t.w.run_for(2000);
    REQUIRE_FALSE(promised->has_value());
    const auto key = t.w.key("engine b");
    t.w.work_for("b");
    if (is_stopped) REQUIRE(t.w["b"].release(key.identity(), true));
    REQUIRE(operate::end_with_last_answers(t.w["b"], key.identity(), key));
    REQUIRE(erase_engine_data(t.w["b"], key.identity()));
    t.w.run_for(2000);
    CHECK(mentions(t.text_of(promised), "deleted the engine before it answered"));
    CHECK(mentions(t.text_of(postponed), "cancelled"));
    CHECK(t.say("a", "") == "<in_doubt>");
    CHECK(t.w["b"].local_engines()->empty());
  }
}

TEST_CASE("a stale copy that is deleted leaves its callers to the newer copy") {
  talkers t;
  t.w.start("c");
  t.say("a", "ask b");
  const auto key = t.w.key("engine b");
  const auto released = t.w["b"].release(key.identity(), true);
  REQUIRE(released);
  REQUIRE(write_engine_data(t.w["c"], key.identity(), *read_engine_data(t.w["b"], key.identity(), {}, 1 << 20)));
  t.w.work_for("c");
  REQUIRE(t.w["c"].spawn_engine<talker_actor, talker>({.key = key, .advert_version = released->advert_version}, &t.b));
  t.w.run_for(5000);
  t.w.work_for("b");
  REQUIRE(operate::end_with_last_answers(t.w["b"], key.identity(), key));
  t.w.run_for(2000);
  t.say("b", "release");
  CHECK(t.say("a", "") == "<released>");
}

TEST_CASE("keys are spread evenly over engines, and a new engine takes keys only for itself") {
  world w{test::seed()};
  std::vector<identity> engines{id_of(w, "1"), id_of(w, "2"), id_of(w, "3")};
  auto more = engines;
  more.push_back(id_of(w, "4"));
  std::map<identity, int> counts;
  for (int i = 0; i < 1000; ++i) {
    const auto before = engine_for(std::to_string(i), engines), after = engine_for(std::to_string(i), more);
    CHECK((after == before || after == more.back()));
    ++counts[after];
  }
  for (const auto& engine : more) CHECK(counts[engine] > 200);
}

} // namespace object_test
