// CAF's idioms in a durable engine. Generated programs run on a plain engine, where CAF decides what is right, then on
// a durable one, and then on a durable one whose node crashes after each step.
#include "actors/durable/scripted.hpp"

#include "hanse/actors/given_up.hpp"

#ifdef HANSE_HAS_ANON_MAIL
#include <caf/mail_cache.hpp>
#endif

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations" // CAF 1.x has other ways to skip and to delegate

using idiom_actor = caf::typed_actor<caf::result<std::string>(accounts::run_atom, std::string),
                                     caf::result<void>(std::string), caf::result<void>(accounts::later_atom)>;
HANSE_PROTOCOL(idiom_actor, "idioms/1.0")

namespace idioms_test {
namespace {

using namespace durable_test;

/// Tells its peers each word that it handles. `Context` decides whether it is durable.
template <class Context>
struct subject {
  static constexpr bool is_durable = std::is_same_v<Context, durable_context>;

  subject(idiom_actor::pointer self, Context context, world* w) : self(self), context(std::move(context)), w(w) {}

  idiom_actor::behavior_type make_behavior() {
    self->set_default_handler(caf::skip);
    if constexpr (is_durable)
      if (context.store().get("is_closed", false)) run_soon([this] { set_closed(true); });
    return open();
  }

  /// Runs before the first message, which `become` in `make_behavior` would not survive.
  void run_soon(std::function<void()> work) {
    compat::deliver(self, nullptr, caf::make_message_id(caf::message_priority::high),
                    caf::make_message(caf::make_action(std::move(work))), nullptr);
  }

  idiom_actor::behavior_type open() {
    return {[this](run_atom, const std::string& word) { return act(word); },
            [this](const std::string& word) { report(word); }, [](later_atom) {}};
  }

  void set_closed(bool is_closed) {
    if constexpr (is_durable) context.store().put("is_closed", is_closed);
    self->do_become(is_closed ? caf::behavior{[this](later_atom) { set_closed(false); }} : open().unbox(), true);
  }

  void report(const std::string& word) { context.template send_to_peers<scripted_actor>(self, reliably, word + ' '); }

  caf::result<std::string> act(const std::string& word) {
    report(word);
    if (word == "close") set_closed(true);
    if (word == "quit") self->quit();
    if (word == "fulfil" && promise.pending()) promise.deliver("kept");
    if (word == "promise" && !promise.pending()) return promise = self->template make_response_promise<std::string>();
    if (word == "delegate")
      return self->delegate(context.template remote<scripted_actor>(id_of(*w, "helper"), reliably), run_atom_v, word);
    if (word.starts_with("child")) {
      const auto child = context.template spawn_engine<idiom_actor, subject>(
          {.key = w->key(word), .peers = {{"helper", id_of(*w, "helper")}}}, w);
      const auto reliable = context.template remote<idiom_actor>(child->id, reliably);
      compat::request(self, reliable, caf::infinite, run_atom_v, "quit").then([](std::string&) {}, [](caf::error&) {});
    }
    return "did " + word;
  }

  idiom_actor::pointer self;
  Context context;
  world* w;
  caf::typed_response_promise<std::string> promise;
};

struct sightings {
  std::string at_sink, at_helper;
  std::vector<std::string> answers;
  std::string at_sink_when_down; ///< when the monitor heard of the end
};

template <class Context>
sightings run_program(std::uint64_t seed, bool crashes) {
  world w{seed};
  seeded_random random{seed};
  std::string sunk;
  w.start("client");
  host_script(w, "sink", [&sunk](scripted& e, const std::string& word) { return sunk = e.note(word); });
  host_script(w, "helper",
              [](scripted& e, const std::string& word) { return e.note(word == "delegate" ? "" : word), word; });
  w.start("subject", [&w](node& n) {
    const engine_options options{.key = w.key("engine subject"), .peers = {{"sink", id_of(w, "sink")}}};
    REQUIRE(n.spawn_engine<idiom_actor, subject<Context>>(options, &w));
  });
  w.run_for(1000);
  const auto handle = [&w] {
    w.work_for("client");
    return w["client"].remote<idiom_actor>(id_of(w, "subject"), reliably);
  };
  std::vector<test::reply<std::string>> answers;
  const std::array words{"close", "promise", "fulfil", "delegate", "child", "note", "open", "tell"};
  for (int i = 0; i < 10; ++i) {
    const std::string word = words[random.below(words.size())];
    const auto numbered = word == "child" || word == "note" || word == "tell" ? word + std::to_string(i) : word;
    if (word == "open")
      compat::anon_send(handle(), later_atom_v);
    else if (word == "tell")
      compat::anon_send(handle(), numbered);
    else
      answers.push_back(w.call<std::string>(handle(), run_atom_v, numbered));
    w.run_for(1500);
    if (!crashes) continue;
    reboot(w, "subject");
    w.run_for(3000);
  }
  for (int i = 0; i < 10; ++i) compat::anon_send(handle(), later_atom_v); // each skipped "close" needs one
  w.run_for(3000);
  sightings seen;
  const auto watched = handle();
  compat::on_termination(watched, [&](const caf::error&) { seen.at_sink_when_down = sunk; });
  w.run_for(2000);
  w.pause("sink", subject<Context>::is_durable);
  answers.push_back(w.call<std::string>(watched, run_atom_v, "quit"));
  w.run_for(5000);
  w.pause("sink", false);
  w.run_for(40'000);
  for (const auto& answer : answers) seen.answers.push_back(*answer && **answer ? ***answer : "none");
  seen.at_sink = run(w, "sink", "");
  seen.at_helper = run(w, "helper", "");
  return seen;
}

/// Spawns the child "child" at each start while the store says so, and passes "to child WORD" on.
struct family {
  family() {
    w.start("client");
    host_script(w, "sink", only_note);
    const script of_child = [this](scripted& e, const std::string& word) {
      compat::send(e.self, e.context.remote<scripted_actor>(id_of(w, "sink"), reliably), e.note(word));
      if (word == "last") e.self->quit();
      return word;
    };
    const std::function<void(scripted&)> start = [this, of_child](scripted& e) {
      if (!e.store.get("has_child", false)) return;
      const auto made = e.context.spawn_engine<scripted_actor, scripted>({.key = w.key("engine child")}, of_child);
      spawns += made ? "+" : to_string(made.error());
    };
    const script of_parent = [this, start](scripted& e, const std::string& word) {
      e.store.put("has_child", word == "spawn" || word == "throw");
      if (word == "spawn") start(e);
      if (word == "throw") throw store_error{errc::bad_value};
      if (word == "erase") e.context.erase_child(id_of(w, "child"));
      return word;
    };
    w.start("parent", [this, of_parent, start](node& n) {
      REQUIRE(n.spawn_engine<scripted_actor, scripted>({.key = w.key("engine parent")}, of_parent, start));
    });
    run(w, "parent", "spawn");
    w.run_for(1000);
  }

  std::string spawns;
  world w{test::seed()};
};

} // namespace

TEST_CASE("skip, become, delegate, promises, children, quit and monitors work as in CAF, also with crashes") {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    CAPTURE(seed);
    const auto plain = run_program<engine_context>(seed, false);
    for (const bool crashes : {false, true}) {
      CAPTURE(crashes);
      const auto durable = run_program<durable_context>(seed, crashes);
      CHECK(durable.at_sink == plain.at_sink);
      CHECK(durable.at_helper == plain.at_helper);
      CHECK(durable.at_sink_when_down == durable.at_sink);
      REQUIRE(durable.answers.size() == plain.answers.size());
      for (std::size_t i = 0; i < plain.answers.size(); ++i) { // a crash forgets a promise, so the next one is made
        const bool is_of_promise = plain.answers[i] == "kept" || plain.answers[i] == "did promise";
        CHECK((durable.answers[i] == plain.answers[i] || (crashes && is_of_promise)));
      }
    }
  }
}

#ifdef HANSE_HAS_ANON_MAIL
TEST_CASE("a turn that stashes its message fails, and names postpone") {
  world w{test::seed()};
  w.start("client");
  host_script(w, "a", [](scripted& e, const std::string& word) -> caf::result<std::string> {
    if (word != "stash") return word;
    caf::mail_cache cache{e.self, 1};
    cache.stash(caf::make_message(run_atom_v, std::string{"unstashed"}));
    return caf::delegated<std::string>{};
  });
  CHECK(mentions(run(w, "a", "stash"), "postpone"));
  CHECK(run(w, "a", "next") == "next");
}
#endif

TEST_CASE("a child that still runs is not spawned twice when its parent is constructed again") {
  family f;
  run(f.w, "child", "a");
  run(f.w, "parent", "throw");
  run(f.w, "child", "b");
  f.w.run_for(1000);
  CHECK(f.spawns == "++");
  CHECK(run(f.w, "sink", "") == "aab");
}

TEST_CASE("the last message of a child arrives although nobody spawns the child again after a crash") {
  for (const std::string word : {"forget", "erase"}) {
    family f;
    f.w.crash("sink");
    CHECK(run(f.w, "child", "last") == "last");
    run(f.w, "parent", word);
    reboot(f.w, "parent");
    f.w.run_for(60'000);
    CHECK(mentions(run(f.w, "child", "more", reliably), "engine_down"));
    f.w.restart("sink");
    f.w.run_for(60'000);
    CHECK(run(f.w, "sink", "") == "last");
    CHECK(f.w["parent"].local_engines()->size() == 1);
    CHECK(stored_engines(f.w["parent"])->size() == (word == "erase" ? 1 : 2));
    CHECK(stored_children(f.w["parent"], id_of(f.w, "parent"))->empty() == (word == "erase"));
  }
}

TEST_CASE("a child that has ended goes on with its unsent messages when it is spawned again") {
  family f;
  f.w.crash("sink");
  run(f.w, "child", "last");
  run(f.w, "parent", "spawn");
  CHECK(run(f.w, "child", "!") == "!");
  f.w.restart("sink");
  f.w.run_for(60'000);
  CHECK(f.spawns == "++");
  CHECK(run(f.w, "sink", "") == "lastlast!");
}

TEST_CASE("erasing a running child ends it") {
  family f;
  run(f.w, "child", "a");
  run(f.w, "parent", "erase");
  f.w.run_for(5000);
  CHECK(mentions(run(f.w, "child", "b"), "engine_down"));
  CHECK(stored_engines(f.w["parent"])->size() == 1);
  CHECK(mentions(run(f.w, "parent", "erase"), "not_found"));
}

} // namespace idioms_test

#pragma GCC diagnostic pop
