// The start of an engine: a durable one finds its data again, and a constructor that throws harms no other engine.
#include "actors/durable/scripted.hpp"

#include "hanse/actors/engine/engine_registry.hpp"

#include <filesystem>

namespace durable_test {
namespace {

auto spawn_savings(hanse::node& node) {
  return node.spawn_engine<account_actor, bank_account>({.name = "savings"});
}

/// Runs a program with one real node several times.
struct real_runs {
  real_runs() { REQUIRE(mkdtemp(folder.data())); }
  ~real_runs() { std::filesystem::remove_all(folder); }

  /// Deposits 100 in a new run, and returns the balance or the refusal.
  std::string deposit(const std::string& data_dir, const engine_options& options) {
    const auto n = node::start(system, {.key = node_key, .data_dir = data_dir}).value();
    const auto made = n->spawn_engine<account_actor, bank_account>(options);
    if (!made) return to_string(made.error());
    caf::scoped_actor self{system};
    const auto engine = n->remote<account_actor>(made->id, reliably);
    for (int i = 0; i < 100; ++i) compat::send(self.ptr(), engine, deposit_atom_v, std::int64_t{1});
    std::string said;
    compat::request(self.ptr(), engine, caf::infinite, balance_atom_v)
        .receive([&](std::int64_t x) { said = std::to_string(x); },
                 [&](const caf::error& why) { said = to_string(why); });
    return said;
  }

  std::string folder = (std::filesystem::temp_directory_path() / "hanse-durable-XXXXXX").string();
  caf::actor_system_config config;
  caf::actor_system system{config};
  system_random random;
  std::optional<key_pair> node_key;
};

expected<identity> spawn_noter(auto& spawner, engine_options options) {
  HANSE_TRY(const auto made,
            (spawner.template spawn_engine<scripted_actor, scripted>(std::move(options), script{only_note})));
  return made.id;
}

std::string tell(world& w, const identity& engine, const std::string& word) {
  const auto answer = w.ask<std::string>(w["a"].remote<scripted_actor>(engine), run_atom_v, word);
  return answer ? *answer : to_string(answer.error());
}

/// Spawns a durable child called "log".
template <class Context>
struct parent_of_log {
  parent_of_log(scripted_actor::pointer, Context context, identity* log) {
    *log = spawn_noter(context, {.name = "log"}).value();
  }
  scripted_actor::behavior_type make_behavior() {
    return {[](run_atom, const std::string& word) { return word; }, [](const std::string&) {}};
  }
};

struct start_plan {
  int good_starts = 0;
  bool throws_number = false;
  int late_calls = 0; ///< of what a failed constructor has left behind
  std::vector<caf::strong_actor_ptr> actors = {};
};

/// Before its constructor throws, it leaves references to its actor in a timer, a message, a request and the plan.
template <class Context>
struct unlucky {
  unlucky(scripted_actor::pointer self, Context context, start_plan* plan) {
    if (plan->good_starts-- > 0) return;
    if constexpr (requires { context.store(); }) context.store().put("seen", std::string{"undone"});
    const auto late = [plan](auto&&...) { ++plan->late_calls; };
    self->run_delayed(std::chrono::milliseconds{10}, [late] { late(); });
    compat::request(self, caf::actor_cast<scripted_actor>(self), std::chrono::seconds{1}, run_atom_v, "hello")
        .then([late](const std::string&) { late(); }, [late](const caf::error&) { late(); });
    plan->actors.push_back(caf::actor_cast<caf::strong_actor_ptr>(self));
    if (plan->throws_number) throw 42;
    throw std::runtime_error{"no timetable"};
  }
  scripted_actor::behavior_type make_behavior() {
    return {[](run_atom, const std::string& word) -> std::string { throw std::runtime_error{word}; },
            [](const std::string&) {}};
  }
};

struct with_cafs_pointer {
  with_cafs_pointer(scripted_actor::stateful_pointer<with_cafs_pointer>, bool throws) {
    if (throws) throw std::runtime_error{"no timetable"};
  }
  scripted_actor::behavior_type make_behavior() {
    return {[](run_atom, const std::string& word) { return word; }, [](const std::string&) {}};
  }
};

} // namespace

TEST_CASE("a durable engine finds its data by its name or its key, and may lose it only if the program says so") {
  real_runs runs;
  const auto& disk = runs.folder;
  const engine_options keyed{.key = key_pair::generate(runs.random)};
  for (const auto* balance : {"100", "200"}) {
    CHECK(runs.deposit(disk, {.name = "savings"}) == balance);
    CHECK(runs.deposit(disk, {.name = "checking"}) == balance);
    CHECK(runs.deposit(disk, keyed) == balance);
    CHECK(runs.deposit(disk, {.may_lose_data = true}) == "100");
    CHECK(runs.deposit("", {.name = "savings", .may_lose_data = true}) == "100");
  }
  CHECK(mentions(runs.deposit(disk, {}), "this one has neither"));
  CHECK(mentions(runs.deposit("", {.name = "savings"}), "its node has no disk"));
  CHECK(mentions(runs.deposit("", keyed), "its node has no disk"));
}

TEST_CASE("a durable engine does not start empty because its node has got another key") {
  real_runs runs;
  const auto& disk = runs.folder;
  CHECK(runs.deposit(disk, {.name = "savings"}) == "100");
  runs.node_key = key_pair::generate(runs.random);
  CHECK(mentions(runs.deposit(disk, {.name = "savings"}), "start the node with that key"));
  runs.node_key.reset();
  CHECK(runs.deposit(disk, {.name = "savings"}) == "200");
}

TEST_CASE("a durable engine does not start empty because its options have lost or gained a key") {
  real_runs runs;
  const auto& disk = runs.folder;
  const auto key = key_pair::generate(runs.random);
  CHECK(runs.deposit(disk, {.name = "savings", .key = key}) == "100");
  CHECK(mentions(runs.deposit(disk, {.name = "savings"}), "give it its earlier key again"));
  CHECK(runs.deposit(disk, {.name = "savings", .key = key}) == "200");
  CHECK(runs.deposit(disk, {.name = "checking"}) == "100");
  CHECK(mentions(runs.deposit(disk, {.name = "checking", .key = key_pair::generate(runs.random)}),
                 "without a key again"));
  REQUIRE(erase_engine_data(*node::start(runs.system, {.data_dir = disk}).value(), key.identity()));
  CHECK(runs.deposit(disk, {.name = "savings"}) == "100");
}

TEST_CASE("the data of an engine whose key is forgotten stays, and can be copied to another key") {
  real_runs runs;
  const auto& disk = runs.folder;
  CHECK(runs.deposit(disk, {.key = key_pair::generate(runs.random)}) == "100");
  const auto key = key_pair::generate(runs.random);
  {
    const auto n = node::start(runs.system, {.data_dir = disk}).value();
    REQUIRE(spawn_savings(*n));
    const auto stored = stored_engines(*n).value();
    const auto forgotten = std::ranges::find(stored, false, &stored_engine::is_running);
    REQUIRE(forgotten != stored.end());
    REQUIRE(write_engine_data(*n, key.identity(), read_engine_data(*n, forgotten->id, {}, SIZE_MAX).value()));
  }
  CHECK(runs.deposit(disk, {.name = "savings", .key = key}) == "200");
}

TEST_CASE("a name stands for one durable engine of a node, whose identity no release may change") {
  world w{test::seed()};
  w.start("a", {}, {.key = key_pair::from_seed(std::array<std::byte, 32>{})});
  w.start("b");
  const auto savings = spawn_savings(w["a"]).value().id;
  CHECK(to_string(savings) == "hk1cjy4f7m5tapkztjpflwz9gfdwxdum9x64rpelmafzcr7xcgztf5q596q3d");
  CHECK(spawn_savings(w["a"]).code() == errc::already_exists);
  CHECK(spawn_savings(w["b"]).value().id != savings);
}

TEST_CASE_TEMPLATE("the children of two parents find their own data, although they have one name", Context,
                   engine_context, durable_context) {
  world w{test::seed()};
  std::map<std::string, identity> logs;
  w.start("a", [&logs](node& n) {
    for (const auto* name : {"one", "two"})
      REQUIRE(n.spawn_engine<scripted_actor, parent_of_log<Context>>({.name = name}, &logs[name]));
  });
  w.run_for(1000);
  CHECK(tell(w, logs["one"], "1") == "1");
  CHECK(tell(w, logs["two"], "2") == "2");
  reboot(w, "a");
  w.run_for(1000);
  CHECK(tell(w, logs["one"], "1") == "11");
  CHECK(tell(w, logs["two"], "2") == "22");
}

TEST_CASE("a durable parent has one child of a name, and the name of an erased child gets a new identity") {
  world w{test::seed()};
  identity child, parent;
  const script handle = [&](scripted& e, const std::string& word) -> caf::result<std::string> {
    if (word == "erase") {
      e.context.erase_child(child);
      return word;
    }
    if (word == "with a key") return to_string(spawn_noter(e.context, {.name = "job", .key = w.key("job")}).value());
    const auto made = spawn_noter(e.context, {.name = "job"});
    if (!made) return to_string(made.error());
    child = *made;
    CHECK(spawn_noter(e.context, {.name = "job"}).code() == errc::already_exists);
    return word;
  };
  w.start("a",
          [&](node& n) { parent = n.spawn_engine<scripted_actor, scripted>({.name = "boss"}, handle).value().id; });
  CHECK(tell(w, parent, "spawn") == "spawn");
  const auto first = child;
  CHECK(mentions(tell(w, parent, "spawn"), "job runs on this node already"));
  CHECK(tell(w, parent, "erase") == "erase");
  CHECK(tell(w, parent, "spawn") == "spawn");
  CHECK(child != first);

  CHECK(tell(w, parent, "with a key") == to_string(w.key("job").identity()));
  reboot(w, "a");
  CHECK(mentions(tell(w, parent, "spawn"), "is called \"job\", too"));
}

TEST_CASE_TEMPLATE("a constructor that throws keeps only its own engine from starting", Context, engine_context,
                   durable_context) {
  world w{test::seed()};
  auto& a = w.start("a");
  const auto neighbour = spawn_noter(a, {.name = "neighbour"}).value();
  start_plan plan;
  const engine_options options{.name = "unlucky"};
  const auto spawn = [&] { return a.spawn_engine<scripted_actor, unlucky<Context>>(options, &plan); };
  const auto supervise = [&] { return a.supervise_engine<scripted_actor, unlucky<Context>>(3, options, &plan); };
  CHECK(to_string(spawn().error()) == "engine_error: the engine's constructor threw: no timetable");
  CHECK(supervise().code() == errc::engine_error);
  plan.throws_number = true;
  CHECK(spawn().code() == errc::engine_error);

  plan.good_starts = 1;
  const auto supervised = supervise().value().id;
  CHECK(mentions(tell(w, supervised, "out of paper"), "runtime_error")); // and then its restart fails
  w.run_for(5000);
  CHECK(plan.actors.size() == 4);
  CHECK(std::ranges::all_of(plan.actors, compat::has_ended));
  CHECK(plan.late_calls == 0);
  CHECK(a.local_engines()->size() == 1);
  CHECK(stored_values(a, supervised, "", "", 1)->empty());
  CHECK(tell(w, neighbour, "fine") == "fine");
}

TEST_CASE("an exception becomes an error also with CAF's stateful_pointer, and in the factory of an engine type") {
  world w{test::seed()};
  auto& a = w.start("a");
  CHECK(a.spawn_engine<scripted_actor, with_cafs_pointer>({}, true).code() == errc::engine_error);
  CHECK(tell(w, a.spawn_engine<scripted_actor, with_cafs_pointer>({}, false).value().id, "fine") == "fine");
  engine_registry types;
  REQUIRE(types.add("broken", [](auto&&...) -> expected<identity> { throw std::runtime_error{"no parts"}; }));
  CHECK(to_string(types.spawn(a, "broken", {}).error()) == "engine_error: the engine's factory threw: no parts");
}

} // namespace durable_test
