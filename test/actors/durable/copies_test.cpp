// Several copies of one durable engine: which of them runs.
#include "actors/durable/scripted.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/engine_copies.hpp"
#include "hanse/lab/world/disk.hpp"

namespace durable_test {
namespace {

/// The nodes "client", "a", "b" and "c". The engine "e" begins at "a", and has noted "1".
struct copies_world {
  copies_world() {
    for (const auto* name : {"client", "a", "b", "c"}) w.start(name);
    REQUIRE(spawn("a"));
    w.run_for(2000);
    REQUIRE(note("1") == "1");
  }

  expected<unit> spawn(const std::string& place) {
    w.work_for(place);
    const auto made =
        w[place].spawn_engine<scripted_actor, scripted>({.key = key, .advert_version = version}, only_note);
    return made ? ok() : made.error();
  }

  std::vector<key_value_write> leave(const std::string& place) {
    version = w[place].release(id, true)->advert_version;
    auto rows = *read_engine_data(w[place], id, {}, 1 << 20);
    REQUIRE(erase_engine_data(w[place], id));
    return rows;
  }

  expected<unit> arrive(const std::string& place, const std::vector<key_value_write>& rows) {
    REQUIRE(write_engine_data(w[place], id, rows));
    return spawn(place);
  }

  void restore(const test::node_backup& backup) {
    w.restore(backup);
    w.restart("a");
  }

  std::string note(const std::string& word) { return run(w, "e", word, reliably); }

  /// Returns the nodes at which the engine runs, after they have had time to hear of each other.
  std::string places() {
    w.run_for(90'000);
    std::string found;
    for (const auto* name : {"a", "b", "c"})
      if (const auto engines = w[name].local_engines(); !engines->empty()) found += name;
    return found;
  }

  world w{test::seed()};
  const key_pair key = w.key("engine e");
  const identity id = key.identity();
  std::uint64_t version = 0;
};

} // namespace

TEST_CASE("a node that knows where an engine runs refuses a second import of it") {
  copies_world t;
  const auto file = t.leave("a");
  REQUIRE(t.arrive("b", file));
  REQUIRE(t.places() == "b");
  const auto again = t.arrive("c", file);
  REQUIRE(again.code() == errc::stale);
  CHECK(mentions(again.error().detail, "has a twin at the node " + to_string(t.w["b"].id())));
  CHECK(t.places() == "b");
  CHECK(t.note("2") == "12");
}

TEST_CASE("twins both stop when they meet, and stay stopped until one takes over") {
  copies_world t;
  const auto file = t.leave("a");
  t.w.cut_off("c");
  REQUIRE(t.arrive("b", file));
  REQUIRE(t.arrive("c", file));
  REQUIRE(t.places() == "bc");
  REQUIRE(t.note("2") == "12");
  t.w.heal();
  CHECK(t.places().empty());
  for (const auto* name : {"b", "c"}) {
    reboot(t.w, name);
    CHECK(t.spawn(name).code() == errc::stale);
  }
  t.w.run_for(5000);
  const auto waiting =
      t.w.call<std::string>(t.w["client"].remote<scripted_actor>(t.id, reliably), run_atom_v, std::string{"3"});
  t.w.run_for(1000);
  REQUIRE(take_over(t.w["b"], t.id));
  REQUIRE(t.spawn("b"));
  CHECK(t.places() == "b");
  CHECK(t.note("") == "123");
}

TEST_CASE("twins stop although their adverts have the same version") {
  for (const auto* hidden : {"b", "c"}) {
    copies_world t;
    const auto file = t.leave("a");
    t.version += 20'000; // ahead of both clocks, so that both nodes take the next one
    t.w.cut_off(hidden);
    for (const auto* name : {"b", "c"}) REQUIRE(t.arrive(name, file));
    REQUIRE(t.w["b"].local_engines()->at(0).advert_version == t.w["c"].local_engines()->at(0).advert_version);
    t.w.run_for(5000);
    t.w.heal();
    CHECK(t.places().empty());
  }
}

TEST_CASE("a backup from before a move is stale, although its advert is the later one") {
  copies_world t;
  const auto backup = t.w.back_up("a");
  REQUIRE(t.arrive("b", t.leave("a")));
  REQUIRE(t.note("2") == "12");
  t.restore(backup);
  REQUIRE(t.spawn("a")); // it cannot know yet
  CHECK(t.places() == "b");
  CHECK(t.note("3") == "123");
  const auto copy = copy_of(t.w["a"], t.id);
  CHECK(copy->generation == 101);
  CHECK(mentions(copy->stopped.detail, "is out of date: generation 200"));

  SUBCASE("and peers tell it so while the newer copy is down") {
    t.w.crash("b");
    t.restore(backup);
    REQUIRE(t.spawn("a"));
    t.w.run_for(90'000);
    CHECK(t.w["a"].local_engines()->empty());
  }
  SUBCASE("until it takes over, which stops the newer copy") {
    t.w.run_for(2000); // until "3" is acknowledged; else its sender repeats it to the copy that takes over
    CHECK(*take_over(t.w["a"], t.id) > 200);
    REQUIRE(t.spawn("a"));
    CHECK(t.places() == "a");
    CHECK(t.note("4") == "14");
  }
}

TEST_CASE("an older copy stays stale after the newest copy has ended") {
  copies_world t;
  const auto backup = t.w.back_up("a");
  const auto file = t.leave("a");
  REQUIRE(t.arrive("c", file));
  REQUIRE(t.arrive("b", t.leave("c")));
  REQUIRE(t.places() == "b");
  REQUIRE(t.w["b"].release(t.id, false));
  REQUIRE(erase_engine_data(t.w["b"], t.id));
  t.w.run_for(5000);
  for (const auto* name : {"client", "b", "c"}) reboot(t.w, name);

  SUBCASE("at the node where that has ended, and at a peer") {
    for (const auto* name : {"b", "c"})
      CHECK(mentions(t.arrive(name, file).error().detail, "is out of date: generation 300"));
  }
  SUBCASE("at a node that has never heard of it, until it takes over") {
    t.restore(backup);
    REQUIRE(t.spawn("a"));
    CHECK(t.places().empty());
    CHECK(*take_over(t.w["a"], t.id) > 300);
    REQUIRE(t.spawn("a"));
    CHECK(t.places() == "a");
    CHECK(t.note("2") == "12");
  }
}

TEST_CASE("an engine that has moved and ended starts again with its data") {
  copies_world t;
  REQUIRE(t.arrive("b", t.leave("a")));
  REQUIRE(t.w["b"].release(t.id, false));
  REQUIRE(t.places().empty());
  REQUIRE(t.spawn("b"));
  CHECK(t.places() == "b");
  CHECK(t.note("2") == "12");
}

TEST_CASE("a restored engine that has not moved goes on, and only a restore raises its generation") {
  copies_world t;
  for (const std::uint32_t generation : {101U, 102U}) {
    t.restore(t.w.back_up("a"));
    REQUIRE(t.spawn("a"));
    REQUIRE(t.places() == "a");
    reboot(t.w, "a");
    REQUIRE(t.spawn("a"));
    CHECK(copy_of(t.w["a"], t.id)->generation == generation);
  }
  CHECK(t.note("2") == "12");
}

TEST_CASE("a replaced machine that comes back is fenced, until it takes over") {
  copies_world t;
  t.w.restore(t.w.back_up("a"), "new");
  t.w.crash("a");
  t.w.run_for(100); // a call over the old link would be in doubt
  t.w.restart("new");
  REQUIRE(t.spawn("new"));
  REQUIRE(t.note("2") == "12");
  t.w.run_for(2000);
  SUBCASE("while its successor runs") {}
  SUBCASE("while its successor is down") {
    t.w.crash("new");
  }
  t.w.restart("a");
  t.w.run_for(60'000);
  CHECK(mentions(t.spawn("a").error().detail, "fenced"));
  CHECK(t.w["a"].services().troubles().at(0).event == "node_fenced");
  if (!t.w.is_up("new")) {
    t.w.restart("new");
    REQUIRE(t.spawn("new"));
  }
  CHECK(t.note("3") == "123");

  t.w.run_for(2000);
  REQUIRE(take_over(t.w["a"], t.id));
  REQUIRE(t.spawn("a"));
  CHECK(t.places() == "a");
  CHECK(t.w["new"].local_engines()->empty());
  CHECK(t.note("4") == "14");
}

TEST_CASE("of two restores of one backup, the later one goes on") {
  copies_world t;
  const auto backup = t.w.back_up("a");
  t.w.crash("a");
  for (const auto* machine : {"one", "two"}) {
    t.w.restore(backup, machine);
    t.w.restart(machine);
    REQUIRE(t.spawn(machine));
    t.w.run_for(5000);
    CHECK(t.note(machine) == std::string{"1"} + machine);
  }
  t.w.run_for(90'000);
  CHECK(t.w["one"].local_engines()->empty());
  CHECK(t.w["one"].services().troubles().at(0).event == "node_fenced");
  CHECK(t.note("2") == "1two2");
}

TEST_CASE("a peer that says another node has its key does not fence a node that was restored twice") {
  copies_world t;
  const auto backup = t.w.back_up("a");
  for (int restores = 0; restores < 2; ++restores) {
    t.restore(backup);
    REQUIRE(t.spawn("a"));
    t.w.run_for(5000);
  }
  for (int goodbyes = 0; goodbyes < 30; ++goodbyes) {
    REQUIRE(t.note("") == "1"); // so that there is a link
    const auto& core = *t.w["client"].core();
    if (const auto link = internal::ask<caf::strong_actor_ptr>(core, core.router, get_link_atom_v, t.w["a"].id()))
      compat::anon_send(caf::actor_cast<link_actor>(*link), close_link_atom_v, error{errc::already_exists}, false);
    t.w.run_for(2000);
  }
  CHECK(t.w["a"].services().troubles().empty());
  CHECK(t.note("2") == "12");
}

TEST_CASE("a node that has lost its disk is not fenced by its earlier restore") {
  copies_world t;
  t.restore(t.w.back_up("a"));
  t.w.run_for(5000);
  t.w.crash("a");
  t.w.disk_of("a").tables.clear();
  for (int start = 0; start < 2; ++start) {
    reboot(t.w, "a");
    t.w.run_for(30'000);
    CHECK(t.w["a"].services().troubles().empty());
    CHECK(t.w["client"].services().gauge_of(t.w["a"].id()) != nullptr);
  }
}

TEST_CASE("a receiver takes the new messages of a sender that was restored after its clock was ahead") {
  for (const bool is_whole_node : {true, false}) {
    world w{test::seed()};
    w.start("client");
    host_script(w, "payee", only_note);
    const script pay = [&w](scripted& e, const std::string& word) {
      compat::send(e.self, w["payer"].remote<scripted_actor>(id_of(w, "payee"), reliably), word);
      return word;
    };
    host_script(w, "payer", pay);
    w.run_for(2000);
    REQUIRE(run(w, "payer", "1") == "1");
    w.run_for(2000);
    const auto backup = w.back_up("payer");
    w.set_clock("payer", 3'600'000);
    reboot(w, "payer");
    REQUIRE(w.ask<std::string>(w["payer"].remote<scripted_actor>(id_of(w, "payer")), run_atom_v, std::string{"2"}));
    w.set_clock("payer", 0);
    reboot(w, "payer");
    w.run_for(60'000);
    REQUIRE(run(w, "payee", "") == "12");
    if (is_whole_node) {
      w.restore(backup);
      w.restart("payer");
    } else {
      REQUIRE(w.restore_engine(backup, id_of(w, "payer"), "payer"));
      reboot(w, "payer");
    }
    w.run_for(5000);
    REQUIRE(run(w, "payer", "3", reliably) == "3");
    w.run_for(5000);
    CHECK(run(w, "payee", "") == "123");
  }
}

TEST_CASE("a damaged engine goes on from its earlier rows, but not while their restore is incomplete") {
  copies_world t;
  REQUIRE(t.w["a"].release(t.id, true));
  const auto backup = *read_engine_data(t.w["a"], t.id, {}, 1 << 20);
  REQUIRE(t.spawn("a"));
  REQUIRE(t.note("2") == "12");
  CHECK(restore_engine_data(t.w["a"], t.id, backup, true).code() == errc::permission_denied);
  t.w.crash("a");
  for (auto& [key, value] : t.w.disk_of("a").tables.at("state")) value.clear();
  t.w.restart("a");
  CHECK(t.spawn("a").code() == errc::bad_checksum);

  REQUIRE(restore_engine_data(t.w["a"], t.id, {backup.front()}, true));
  reboot(t.w, "a");
  CHECK(mentions(t.spawn("a").error().detail, "restore of this engine was interrupted"));
  REQUIRE(restore_engine_data(t.w["a"], t.id, {backup.front()}, true));
  REQUIRE(restore_engine_data(t.w["a"], t.id, {backup.begin() + 1, backup.end()}, false));
  REQUIRE(take_over(t.w["a"], t.id));
  REQUIRE(t.spawn("a"));
  CHECK(t.note("3") == "13");
}

} // namespace durable_test
