// Durable engines as subscribers and publishers of a topic.
#include "actors/durable/scripted.hpp"

#include "hanse/actors/durable/internal/durable_topics.hpp"
#include "hanse/actors/topics/topic_shell.hpp"
#include "hanse/lab/world/disk.hpp"
#include "hanse/lab/world/wiring.hpp"

using word_actor = caf::typed_actor<caf::result<void>(std::string)>;

namespace durable_test {
namespace {

constexpr time_ms longest_poll_ms = 320'000; ///< after which a quiet log asks its keepers for receipts again

/// The nodes "client" and "a" in a domain. The engine of "a" notes the events of a topic, and the gaps.
struct topic_world {
  explicit topic_world(std::uint64_t seed) : w{seed} {
    w.start("client");
    ticket = w["client"].create_domain("lab")->ticket();
    const std::function<void(scripted&)> subscribe = [this](scripted& e) {
      e.context.join(e.self, ticket).then([this, &e](const async_domain& lab) {
        topic = lab.topic<word_actor>("words");
        const auto on_gap = [this](std::uint64_t count) {
          if (is_full) throw store_error{errc::table_full};
          missed += count;
        };
        topic->subscribe(caf::actor_cast<word_actor>(e.self), {.on_gap = on_gap}).then([this](const subscription&) {
          is_subscribed = true;
        });
      });
    };
    const script handle = [this](scripted& e, const std::string& word) {
      if (is_full && word == "large ") throw store_error{errc::table_full};
      if (!word.starts_with("say ")) return e.note(word);
      topic->publish(word.substr(4));
      if (word == "say !") throw std::runtime_error{"undone"};
      return std::string{};
    };
    w.start("a", [this, handle, subscribe](node& n) {
      REQUIRE(n.spawn_engine<scripted_actor, scripted>({.key = w.key("engine a")}, handle, subscribe));
    });
    REQUIRE(words().keep());
    await_subscription();
  }

  topic_handle<word_actor> words() { return w["client"].domain("lab")->topic<word_actor>("words"); }
  void await_subscription() {
    REQUIRE(w.run_until([this] { return std::exchange(is_subscribed, false); }));
    w.run_for(3000);
  }

  std::string ticket;
  std::uint64_t missed = 0;
  bool is_subscribed = false;
  bool is_full = false; ///< the engine has no room for the word "large ", nor for a gap
  world w;
  std::optional<async_topic<word_actor>> topic;
};

/// Nodes in a domain, whose topic has no keeper yet. The first one is the founder.
struct plain_topic_world {
  explicit plain_topic_world(const std::vector<std::string>& names) : w{test::seed()} {
    for (const auto& name : names) w.start(name);
    ticket = w[names.front()].create_domain("lab")->ticket();
    for (std::size_t i = 1; i < names.size(); ++i) REQUIRE(w[names[i]].join(ticket));
    w.run_for(10'000);
  }

  topic_handle<word_actor> words_at(const std::string& name) {
    return w[name].domain("lab")->topic<word_actor>("words");
  }

  void subscribe_at(const std::string& name, std::uint32_t history) {
    REQUIRE(words_at(name).subscribe([this](const std::string& word) { heard += word; },
                                     {.history = history, .on_gap = [this](auto count) { missed += count; }}));
  }

  void restart(const std::string& name) {
    w.restart(name);
    REQUIRE(w[name].domain("lab"));
  }

  std::string ticket;
  std::string heard;
  std::uint64_t missed = 0;
  world w;
};

} // namespace

TEST_CASE("a durable subscriber continues after the last event that it committed") {
  topic_world t{test::seed()};
  std::string wanted;
  for (int round = 0; round < 4; ++round) {
    for (int i = 0; i < 6; ++i) {
      const auto word = std::to_string(round) + std::to_string(i) + ' ';
      REQUIRE(t.words().publish(word));
      wanted += word;
      t.w.run_for(t.w.random().below(40));
      if (i == 2) t.w.crash("a");
    }
    t.w.restart("a");
    t.await_subscription();
  }
  CHECK(run(t.w, "a", "") == wanted);
  CHECK(t.missed == 0);
}

TEST_CASE("a subscriber whose node leaves the domain and returns gets each event once") {
  topic_world t{test::seed()};
  t.w.start("late");
  const auto lab = t.w["late"].join(t.ticket);
  REQUIRE(lab);
  REQUIRE(t.words().publish("old "));
  const auto heard = std::make_shared<std::string>();
  REQUIRE(lab->topic<word_actor>("words").subscribe([heard](const std::string& word) { *heard += word; },
                                                    {.history = 100'000}));
  REQUIRE(t.w.run_until([&] { return *heard == "old "; }));
  REQUIRE(lab->leave());
  t.w.run_for(5000);
  REQUIRE(t.words().publish("meanwhile "));
  REQUIRE(t.w["late"].join(t.ticket));
  REQUIRE(t.words().publish("new"));
  t.w.run_for(20'000);
  CHECK(*heard == "old meanwhile new");
}

TEST_CASE("a subscriber gets each event once while keeping ends and begins again") {
  topic_world t{test::seed()};
  std::string wanted;
  for (int round = 0; round < 4; ++round) {
    REQUIRE(t.words().keep(round % 2 == 1, true));
    for (int i = 0; i < 5; ++i) {
      const auto word = std::to_string(round) + std::to_string(i) + ' ';
      REQUIRE(t.words().publish(word));
      wanted += word;
      t.w.run_for(t.w.random().below(40));
    }
    t.w.run_for(3000);
  }
  CHECK(run(t.w, "a", "") == wanted);
  CHECK(t.missed == 0);
}

TEST_CASE("erasing a topic frees its space at all nodes") {
  topic_world t{test::seed()};
  const auto has_log = [&t](const char* node) { return !t.w.disk_of(node).tables["topic-log"].empty(); };
  REQUIRE(t.words().publish("word"));
  t.w.run_for(3000);
  REQUIRE((has_log("client") && has_log("a")));
  t.w.crash("a");
  auto& topics = *t.w["client"].parts()->topics;
  const auto advert = topics.report(t.words().id())->info.advert.value;
  const auto owner = t.w["client"].owner_key(t.w["client"].parts()->domains->report(advert.domain)->name);
  const topic_ruling removal{owner.identity(), t.w.wall_ms(), advert.domain, advert.topic, topic_verdict::removed};
  REQUIRE(topics.erase(sign(removal, owner)));
  t.w.run_for(3000);
  CHECK_FALSE(has_log("client"));
  t.w.restart("a");
  t.w.run_for(10'000);
  CHECK_FALSE(has_log("a"));
}

TEST_CASE("an event outlasts a crash of its node before that has heard of the keeper") {
  plain_topic_world t{{"keeper", "away"}};
  t.w.cut_off("away");
  SUBCASE("it has restarted in the split") {
    t.w.crash("away");
    t.restart("away");
  }
  SUBCASE("it has not noticed the split yet") {}
  REQUIRE(t.words_at("keeper").keep());
  t.subscribe_at("keeper", 0);
  REQUIRE(t.words_at("away").publish("saved"));
  t.w.run_for(30'000);
  t.w.crash("away");
  t.w.heal();
  t.restart("away");
  t.w.run_for(60'000);
  CHECK(t.missed == 0);
  CHECK(t.heard == "saved");
}

TEST_CASE("a node that restarts a hundred times while it is cut off loses no event") {
  plain_topic_world t{{"founder", "away"}};
  t.subscribe_at("founder", 0);
  t.w.cut_off("away");
  for (int restarts = 0; restarts < 100; ++restarts) {
    t.w.crash("away");
    t.restart("away");
    REQUIRE(t.words_at("away").publish("x"));
  }
  t.w.heal();
  t.w.run_for(90'000);
  CHECK(t.heard == std::string(100, 'x'));
  CHECK(t.missed == 0);
}

TEST_CASE("the events of a restored node arrive although its clock was once ahead") {
  for (const bool has_run_since : {true, false}) {
    CAPTURE(has_run_since);
    plain_topic_world t{{"reader", "writer"}};
    t.subscribe_at("reader", 0);
    const auto reboot_writer = [&t](std::int64_t ahead_ms) {
      t.w.crash("writer");
      t.w.set_clock("writer", ahead_ms);
      t.restart("writer");
      t.w.run_for(20'000);
    };
    reboot_writer(3'600'000);
    if (has_run_since) reboot_writer(0);
    const auto backup = t.w.disk_of("writer").tables;
    // Other nodes take the events of a publisher's latest four epochs only.
    const std::string forgotten = has_run_since ? "12345" : "1";
    for (const char digit : forgotten) {
      reboot_writer(0);
      REQUIRE(t.words_at("writer").publish(std::string{digit}));
      t.w.run_for(10'000);
    }
    REQUIRE(t.heard == forgotten);
    t.w.crash("writer");
    t.w.disk_of("writer").tables = backup;
    t.restart("writer");
    t.w.run_for(20'000);
    REQUIRE(t.words_at("writer").publish(" restored"));
    t.w.run_for(10'000);
    CHECK(t.heard == forgotten + " restored");
  }
}

TEST_CASE("an event that fits no handler of a plain subscriber is a gap, but is not missed") {
  plain_topic_world t{{"a"}};
  const auto words = t.words_at("a");
  SUBCASE("kept") {
    REQUIRE(words.keep());
  }
  SUBCASE("without a keeper") {}
  subscribe_options options;
  options.on_gap = [&t](std::uint64_t count) { t.missed += count; };
  options.on_lost = [&t](const topic_gap& gap) { t.heard += to_string(gap.reason); };
  REQUIRE(words.subscribe([&t](const std::string& word) { t.heard += word; }, options));
  t.w.run_for(1000);
  REQUIRE(words.publish("before "));
  REQUIRE(t.w["a"].parts()->topics->publish(words.id(), shared_bytes{*encode_body(std::int64_t{7})}));
  REQUIRE(words.publish(" after"));
  t.w.run_for(3000);
  CHECK(t.heard == "before no_handler after");
  CHECK(t.missed == 0);
}

TEST_CASE("subscribers do not wait for a keeper that has left the domain") {
  plain_topic_world t{{"founder", "leaver"}};
  REQUIRE(t.words_at("founder").keep(topic_retention{.age_ms = 30'000}));
  REQUIRE(t.words_at("leaver").keep());
  REQUIRE(t.words_at("leaver").publish("expired at the founder"));
  t.w.run_for(60'000);
  SUBCASE("just after a restart") {
    t.w.crash("leaver");
    t.restart("leaver");
  }
  SUBCASE("while it runs") {}
  REQUIRE(t.w["leaver"].domain("lab")->leave({.force = true}));
  t.w.run_for(15'000);
  CHECK(t.w["founder"].parts()->topics->report(t.words_at("founder").id())->keepers.size() == 1);
  t.subscribe_at("founder", topic_history_max);
  REQUIRE(t.words_at("founder").publish("new"));
  t.w.run_for(20'000);
  CHECK(t.heard == "new");
}

TEST_CASE("a keeper that has left the domain returns with its log") {
  plain_topic_world t{{"founder", "leaver"}};
  REQUIRE(t.words_at("leaver").keep());
  REQUIRE(t.words_at("leaver").publish("old"));
  REQUIRE(t.w["leaver"].domain("lab")->leave({.force = true}));
  t.w.run_for(15'000);
  REQUIRE(t.w["leaver"].join(t.w["founder"].domain("lab")->ticket()));
  t.w.run_for(15'000);
  t.subscribe_at("founder", topic_history_max);
  t.w.run_for(10'000);
  CHECK(t.heard == "old");
}

TEST_CASE("a durable engine that subscribes in a long split gets the events after it") {
  plain_topic_world t{{"client", "a"}};
  t.w.cut_off("a");
  REQUIRE(t.words_at("client").keep());
  REQUIRE(t.words_at("client").publish("word"));
  const std::function<void(scripted&)> subscribe = [lab = *t.w["a"].domain("lab"),
                                                    id = t.words_at("client").id()](scripted& e) {
    lab.async(e.self).topic<word_actor>(id).subscribe(caf::actor_cast<word_actor>(e.self),
                                                      {.history = topic_history_max});
  };
  t.w.work_for("a");
  REQUIRE(t.w["a"].spawn_engine<scripted_actor, scripted>({.key = t.w.key("engine a")}, script{only_note}, subscribe));
  t.w.run_for(2 * operation_timeout_ms);
  t.w.heal();
  t.w.run_for(2 * 60'000);
  CHECK(run(t.w, "a", "") == "word");
}

TEST_CASE("a node that is in touch with all members writes nothing for a topic without a keeper") {
  plain_topic_world t{{"a", "b"}};
  REQUIRE(t.words_at("a").publish("word"));
  t.w.run_for(2 * 60'000);
  t.w.crash("b");
  t.w.run_for(30'000);
}

TEST_CASE("a new keeper gets the events of a node that no longer takes part") {
  plain_topic_world t{{"publisher", "keeper", "next"}};
  REQUIRE(t.words_at("keeper").keep());
  t.w.run_for(3000);
  REQUIRE(t.words_at("publisher").publish("word"));
  t.w.run_for(10'000);
  t.w.crash("publisher");
  t.restart("publisher");
  t.w.run_for(30'000);
  CHECK_FALSE(t.w["publisher"].parts()->topics->report(t.words_at("keeper").id())->info.here);
  t.w.crash("keeper");
  REQUIRE(t.words_at("next").keep());
  t.subscribe_at("next", topic_history_max);
  t.w.run_for(30'000);
  CHECK(t.heard == "word");
}

TEST_CASE("a node whose subscriber has ended stays in the topic until a keeper has its events") {
  plain_topic_world t{{"keeper", "publisher", "witness"}};
  REQUIRE(t.words_at("keeper").keep());
  const auto topic = t.words_at("witness").id();
  auto& topics = *t.w["witness"].parts()->topics;
  const auto token = topics.open({.topic = topic});
  REQUIRE(token);
  t.w.run_for(30'000);
  t.w.crash("keeper");
  REQUIRE(t.words_at("publisher").publish("word"));
  t.w.run_for(30'000);
  t.w.crash("publisher");
  topics.unsubscribe(*token);
  t.w.run_for(300'000);
  t.restart("keeper");
  t.subscribe_at("keeper", topic_history_max);
  t.w.run_for(120'000);
  CHECK(t.heard == "word");
  t.w.run_for(longest_poll_ms);
  CHECK_FALSE(topics.report(topic)->info.here);
}

TEST_CASE("a durable subscriber that was away gets, once, an event that a slow clock has dated before its beginning") {
  topic_world t{test::seed()};
  t.w.start("device");
  REQUIRE(t.w["device"].join(t.ticket));
  const auto words = [&t] { return t.w["device"].domain("lab")->topic<word_actor>("words"); };
  REQUIRE(words().publish("first "));
  t.w.run_for(10'000);
  t.w.crash("a");
  for (const std::int64_t ahead_ms : {-3'600'000, 0}) {
    t.w.crash("device");
    t.w.set_clock("device", ahead_ms);
    t.w.restart("device");
    if (ahead_ms != 0) REQUIRE(words().publish("misdated "));
    t.w.run_for(60'000);
  }
  for (int round = 0; round < 2; ++round) {
    t.w.restart("a");
    t.await_subscription();
    t.w.run_for(10'000);
    CHECK(run(t.w, "a", "") == "first misdated ");
    if (round == 0) t.w.crash("a");
  }
  CHECK(t.missed == 0);
}

TEST_CASE("a durable subscriber gets the events of a slow clock in causal order, and none from before its beginning") {
  for (const bool is_kept : {false, true})
    for (const bool is_away : {false, true}) {
      CAPTURE(is_kept);
      CAPTURE(is_away);
      plain_topic_world t{{"client", "device"}};
      if (is_kept) REQUIRE(t.words_at("client").keep());
      t.w.run_for(5000);
      REQUIRE(t.words_at("device").publish("old "));
      t.w.run_for(150'000);
      const auto restart_device = [&t](std::int64_t ahead_ms) {
        t.w["device"].stop();
        t.w.crash("device");
        t.w.set_clock("device", ahead_ms);
        t.restart("device");
      };
      restart_device(0);
      const std::function<void(scripted&)> subscribe = [&t, ticket = t.ticket](scripted& e) {
        e.context.join(e.self, ticket).then([&t, &e](const async_domain& lab) {
          lab.topic<word_actor>("words")
              .subscribe(caf::actor_cast<word_actor>(e.self), {.on_gap = [&t](auto count) { t.missed += count; }})
              .then([](const subscription&) {});
        });
      };
      t.w.start("a", [&t, subscribe](node& n) {
        REQUIRE(n.spawn_engine<scripted_actor, scripted>({.key = t.w.key("engine a")}, script{only_note}, subscribe));
      });
      t.w.run_for(30'000);
      if (is_away) {
        REQUIRE(t.words_at("device").publish("first "));
        t.w.run_for(10'000);
        t.w.crash("a");
      }
      restart_device(-3'600'000);
      REQUIRE(t.words_at("device").publish("misdated "));
      t.w.run_for(5000);
      restart_device(0);
      REQUIRE(t.words_at("device").publish("last"));
      t.w.run_for(30'000);
      if (is_away) t.w.restart("a");
      t.w.run_for(90'000);
      reboot(t.w, "a");
      t.w.run_for(60'000);
      CHECK(run(t.w, "a", "") == std::string{is_away ? "first " : ""} + "misdated last");
      CHECK(t.missed == 0);
    }
}

TEST_CASE("a durable subscriber is told how many events are gone") {
  topic_world t{test::seed()};
  REQUIRE(t.words().publish("first "));
  t.w.run_for(1000);
  t.w.crash("a");
  REQUIRE(t.words().keep(false, true));
  for (int i = 0; i < 5; ++i) REQUIRE(t.words().publish("x"));
  t.w.run_for(30'000);
  t.w.sleep(automatic_log_age_ms + internal::tail_age_ms);
  t.w.run_for(30'000);
  REQUIRE(t.words().publish("last"));
  t.w.restart("a");
  t.await_subscription();
  t.w.run_for(60'000);
  CHECK(t.missed == 5);
  CHECK(run(t.w, "a", "") == "first last");
}

TEST_CASE("an event that lacks room waits with the later ones of its topic, and messages go on meanwhile") {
  topic_world t{test::seed()};
  t.is_full = true;
  REQUIRE(t.words().publish("large "));
  for (int i = 0; i < 5; ++i) REQUIRE(t.words().publish("x"));
  t.w.run_for(20'000);
  CHECK(run(t.w, "a", "message ", reliably) == "message ");
  SUBCASE("its node restarts") {
    reboot(t.w, "a");
  }
  SUBCASE("its node goes on") {}
  t.is_full = false;
  REQUIRE(t.words().publish("!"));
  t.w.run_for(30'000);
  CHECK(run(t.w, "a", "") == "message large xxxxx!");
  CHECK(set_aside_messages(t.w["a"], id_of(t.w, "a"))->empty());
}

TEST_CASE("a gap that lacks room waits in its place among the events") {
  topic_world t{test::seed()};
  REQUIRE(t.words().keep(topic_retention{.age_ms = automatic_log_age_ms}));
  REQUIRE(t.words().publish("first "));
  t.w.run_for(1000);
  t.w.crash("a");
  REQUIRE(t.words().publish("expired "));
  t.w.run_for(1000);
  t.w.sleep(automatic_log_age_ms);
  t.w.run_for(5 * 60'000);
  reboot(t.w, "client"); // it would pass the event on from its memory
  REQUIRE(t.words().publish("last"));
  t.is_full = true;
  t.w.restart("a");
  t.w.run_for(20'000);
  CHECK(run(t.w, "a", "") == "first ");
  t.is_full = false;
  t.w.run_for(20'000);
  CHECK(t.missed == 1);
  CHECK(run(t.w, "a", "") == "first last");
}

TEST_CASE("an event that fits no handler of a durable subscriber is set aside") {
  topic_world t{test::seed()};
  REQUIRE(t.w["client"].parts()->topics->publish(t.words().id(), shared_bytes{*encode_body(std::int64_t{7})}));
  REQUIRE(t.words().publish("next"));
  t.w.run_for(3000);
  CHECK(run(t.w, "a", "") == "next");
  CHECK(set_aside_messages(t.w["a"], id_of(t.w, "a"))->size() == 1);
}

TEST_CASE("an event is published by the commit of its turn") {
  topic_world t{test::seed()};
  std::string heard;
  REQUIRE(t.words().subscribe([&heard](const std::string& word) { heard += word; }));
  CHECK(mentions(run(t.w, "a", "say !"), "undone"));
  t.await_subscription();
  CHECK(run(t.w, "a", "say hello").empty());
  t.w.run_for(3000);
  CHECK(heard == "hello");
  CHECK(run(t.w, "a", "") == "hello");
}

TEST_CASE("a durable engine keeps its event until another node has it") {
  for (const std::uint64_t seed : {1, 2, 3}) {
    CAPTURE(seed);
    topic_world t{seed};
    std::string heard;
    REQUIRE(t.words().subscribe([&heard](const std::string& word) { heard += word; }));
    t.w.run_for(3000);
    t.w.wires().disturb({sim::fault_kind::loss, "a", "client", 1000, t.w.now_ms() + 3000});
    t.w.call<std::string>(t.w["a"].remote<scripted_actor>(t.w.key("engine a").identity()), run_atom_v,
                          std::string{"say hello"});
    t.w.run_for(3000);
    t.w.crash("a");
    REQUIRE(heard == "");
    t.w.restart("a");
    t.await_subscription();
    t.w.run_for(10'000);
    CHECK(heard == "hello");
  }
}

TEST_CASE("a clean stop does not publish an event twice") {
  topic_world t{1};
  std::string heard;
  REQUIRE(t.words().subscribe([&heard](const std::string& word) { heard += word; }));
  t.w.run_for(3000);
  REQUIRE(t.w.ask<std::string>(t.w["a"].remote<scripted_actor>(t.w.key("engine a").identity()), run_atom_v,
                               std::string{"say hello"}));
  t.w["a"].stop();
  t.w.crash("a");
  t.w.restart("a");
  t.await_subscription();
  CHECK(heard == "hello");
}

TEST_CASE("a durable engine goes on publishing while no other node confirms its events") {
  topic_world t{1};
  t.w.pause("client", true);
  const auto engine = t.w["a"].remote<scripted_actor>(t.w.key("engine a").identity());
  constexpr std::size_t count = 30;
  for (std::size_t i = 0; i < count; ++i) t.w.call<std::string>(engine, run_atom_v, std::string{"say x"});
  t.w.run_for(60'000);
  CHECK(*t.w.ask<std::string>(engine, run_atom_v, std::string{}) == std::string(count, 'x'));
}

TEST_CASE("a slow durable subscriber misses unreliable events beyond its queue, and its node waits for it") {
  world w{test::seed()};
  w.start("a");
  const auto core = w["a"].core();
  const auto topic = w.key("topic").identity();
  const auto engine = *durable_engine::open(core, {.key = w.key("engine a")});
  engine->machine()->start();
  REQUIRE(engine->machine()->begin());
  REQUIRE(engine->machine()->subscribe(topic, 0));
  REQUIRE(engine->machine()->commit());
  std::uint64_t seq = 0;
  const auto listener = caf::actor_cast<topic_listener_actor>(internal::make_event_sink(engine, "a"));
  const shared_bytes body{bytes((1 << 20) - 1024)};
  const auto events = [&](std::size_t count) {
    std::vector<topic_delivery> all;
    while (all.size() < count) all.push_back({topic, topic, 1, ++seq, w.wall_ms() + 1, false, body});
    return all;
  };
  const auto take_all = [&] {
    std::size_t turns = 0;
    while (engine->machine()->begin_next()) {
      ++turns;
      REQUIRE(engine->machine()->commit());
    }
    w.run_for(100);
    return turns;
  };
  const auto taken = w.call<void>(listener, events(100));
  w.run_for(1000);
  CHECK_FALSE(taken->has_value());
  CHECK(take_all() == 64);
  CHECK(taken->has_value());
  w.call<void>(listener, events(64));
  w.run_for(1000);
  CHECK(take_all() == 64);
  engine->machine()->close();
}

} // namespace durable_test
