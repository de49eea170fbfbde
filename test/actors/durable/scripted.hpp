// A durable engine whose handler is a function of the test, and what the tests of durable engines share.
#pragma once

#include "actors/durable/account.hpp"
#include "kit/seeds.hpp"

#include "hanse/actors/engine_data.hpp"
#include "hanse/test/world.hpp"

#include <doctest/doctest.h>

using scripted_actor =
    caf::typed_actor<caf::result<std::string>(accounts::run_atom, std::string), caf::result<void>(std::string)>;
HANSE_PROTOCOL(scripted_actor, "scripted/1.0")

namespace durable_test {

using namespace hanse;
using namespace accounts;
using hanse::test::world;

inline const remote_options reliably{.reliable = true};

struct scripted;
using script = std::function<caf::result<std::string>(scripted&, const std::string&)>;

struct scripted {
  scripted(scripted_actor::pointer self, durable_context context, script run, std::function<void(scripted&)> start = {})
      : self(self), context(std::move(context)), store(this->context.store()), run(std::move(run)) {
    this->start = std::move(start);
  }

  scripted_actor::behavior_type make_behavior() {
    if (start) start(*this);
    return {[this](run_atom, const std::string& word) { return run(*this, word); },
            [this](const std::string& word) { run(*this, word); }};
  }

  /// Appends to the stored list "seen", and returns it.
  std::string note(const std::string& word) const {
    const auto seen = store.get<std::string>("seen", "") + word;
    if (!word.empty()) store.put("seen", seen);
    return seen;
  }

  scripted_actor::pointer self;
  durable_context context;
  engine_store store;
  script run;
  std::function<void(scripted&)> start;
  caf::typed_response_promise<std::string> promise;
};

inline caf::result<std::string> only_note(scripted& e, const std::string& word) {
  return e.note(word);
}

inline identity id_of(world& w, const std::string& engine) {
  return w.key("engine " + engine).identity();
}

/// Starts a node with one scripted engine of the same name.
inline void host_script(world& w, const std::string& name, const script& run, engine_options options = {}) {
  options.key = w.key("engine " + name);
  w.start(name, [run, options](node& n) { REQUIRE(n.spawn_engine<scripted_actor, scripted>(options, run)); });
}

inline void host_account(world& w, const std::string& name) {
  w.start(name, [key = w.key("engine " + name)](node& n) {
    REQUIRE(n.spawn_engine<account_actor, bank_account>({.key = key}));
  });
}

/// Calls an engine from the node "client". Returns its answer or error as text.
inline std::string run(world& w, const std::string& engine, const std::string& word, const remote_options& o = {}) {
  const auto answer = w.ask<std::string>(w["client"].remote<scripted_actor>(id_of(w, engine), o), run_atom_v, word);
  return answer ? *answer : to_string(answer.error());
}

inline std::int64_t balance_of(world& w, const std::string& name) {
  const auto balance = w.ask<std::int64_t>(w[name].remote<account_actor>(id_of(w, name)), balance_atom_v);
  REQUIRE_MESSAGE(balance, to_string(balance.error()));
  return *balance;
}

inline void reboot(world& w, const std::string& name, time_ms down_ms = 0) {
  w.crash(name);
  w.run_for(down_ms);
  w.restart(name);
}

/// Ends an engine and moves its data. Returns the options with which its new node spawns it.
inline engine_options move_data(world& w, const key_pair& key, const std::string& from, const std::string& to) {
  const auto entry = w[from].release(key.identity(), true);
  REQUIRE(entry);
  for (bytes after;;) {
    auto rows = read_engine_data(w[from], key.identity(), after, 200);
    REQUIRE(rows);
    if (rows->empty()) break;
    after = rows->back().key;
    REQUIRE(write_engine_data(w[to], key.identity(), std::move(*rows)));
  }
  REQUIRE(erase_engine_data(w[from], key.identity()));
  return {.key = key, .advert_version = entry->advert_version};
}

inline bool mentions(const std::string& text, std::string_view part) {
  return text.find(part) != std::string::npos;
}

} // namespace durable_test
