// Members that leave, die or fall silent, and what the others do about it.
#include "actors/services/jobs.hpp"
#include "kit/seeds.hpp"

#include "hanse/actors/base/messages.hpp"
#include "hanse/actors/node_parts.hpp"
#include "hanse/test/world.hpp"

#include <doctest/doctest.h>

namespace gone_members_test {

using namespace hanse;
using journal = std::vector<std::string>;

constexpr time_ms minute_ms = 60'000;

/// A domain whose members know each other only through it.
struct club {
  explicit club(const std::vector<std::string>& others, const create_options& options = {}) {
    lab = w.start("owner").create_domain("lab", options).value();
    for (const auto& name : others) enter(name);
    w.run_for(5000);
  }

  void enter(const std::string& name, node_options options = {}) {
    REQUIRE(w.start(name, {}, std::move(options)).join(lab->ticket()));
    ids[name] = w[name].id();
  }

  domain_handle at(const std::string& name) { return w[name].domain("lab").value(); }
  auto news_at(const std::string& name) { return at(name).topic<first::worker_actor>("news"); }

  bool is_member(const std::string& name) {
    const auto all = lab->members().value();
    return std::ranges::any_of(all, [&](const domain_member& m) { return m.view.member == ids.at(name); });
  }

  first::worker_actor reader(journal& into) {
    return caf::actor_cast<first::worker_actor>(
        w.actors().spawn<first::worker_actor::stateful_impl<first::worker>>(&into));
  }

  journal heard, late;
  test::world w{test::seed()};
  std::optional<domain_handle> lab;
  std::map<std::string, identity> ids;
};

TEST_CASE("a silent member is removed after the owner's time, and joins again when it returns") {
  club c{{"idle", "dead", "deputy"}, {.remove_silent_s = 20 * 60}};
  REQUIRE(c.w["owner"].parts()->domains->promote(c.lab->id(), c.ids["deputy"], 5));
  c.w.run_for(5000);
  c.w.crash("dead");
  c.w.crash("deputy");
  c.w.run_for(19 * minute_ms);
  CHECK(c.is_member("dead"));
  c.w.run_for(7 * minute_ms);
  CHECK_FALSE(c.is_member("dead"));
  CHECK(c.is_member("idle"));
  CHECK(c.is_member("deputy")); // it would return without its rank
  c.w.restart("dead");
  c.w.run_for(minute_ms);
  CHECK(c.is_member("dead"));
}

TEST_CASE("silent members stay until the owner sets a time, which must allow for reaching them") {
  club c{{"dead"}};
  c.w.crash("dead");
  c.w.run_for(5 * minute_ms);
  CHECK(c.is_member("dead"));
  CHECK(c.w["owner"].create_domain("lab", {.remove_silent_s = 5}).code() == errc::bad_config);
  REQUIRE(c.w["owner"].create_domain("lab", {.remove_silent_s = 30}));
  c.w.run_for(minute_ms);
  CHECK_FALSE(c.is_member("dead"));
}

TEST_CASE("the events of a member that has left or was expelled stay in the history") {
  club c{{"job"}};
  REQUIRE(c.news_at("owner").subscribe(c.reader(c.heard)));
  c.w.run_for(5000);
  REQUIRE(c.news_at("job").publish(first::job{"done"}));
  c.w.run_for(5000);
  SUBCASE("left") {
    REQUIRE(c.at("job").leave());
  }
  SUBCASE("expelled") {
    REQUIRE(c.w["owner"].parts()->domains->expel(c.lab->id(), c.ids["job"]));
  }
  c.w.run_for(5000);
  c.lab = c.at("owner"); // an expulsion ends the earlier invitation
  REQUIRE_FALSE(c.is_member("job"));
  c.enter("newcomer");
  REQUIRE(c.news_at("newcomer").subscribe(c.reader(c.late), {.history = 10}));
  c.w.run_for(5000);
  CHECK(c.late == journal{"done"});
}

TEST_CASE("a subscriber asks the living for the history first") {
  const std::vector<std::string> dead{"d1", "d2", "d3", "d4", "d5", "d6", "d7", "d8", "d9"};
  club c{dead};
  c.enter("late");
  for (const auto& name : dead) REQUIRE(c.news_at(name).keep());
  REQUIRE(c.news_at("owner").publish(first::job{"old"}));
  c.w.run_for(5000);
  for (const auto& name : dead) c.w.crash(name);
  c.w.run_for(20'000);
  REQUIRE(c.news_at("late").subscribe(c.reader(c.late), {.history = 1}));
  CHECK(c.w.run_until([&] { return !c.late.empty(); }, 500));
}

TEST_CASE("a subscriber gets new events after those of an archive") {
  club c{{"keeper"}};
  REQUIRE(c.news_at("keeper").keep());
  c.w.run_for(5000);
  REQUIRE(c.news_at("keeper").publish(first::job{"old"}));
  c.w.run_for(15 * minute_ms);
  c.w.crash("keeper");
  c.w.restart("keeper");
  c.w.run_for(5000);
  REQUIRE(c.news_at("owner").subscribe(c.reader(c.late), {.history = 10}));
  c.w.run_for(10'000);
  REQUIRE(c.late == journal{"old"});
  REQUIRE(c.news_at("keeper").publish(first::job{"new"}));
  c.w.run_for(5000);
  CHECK(c.late == journal{"old", "new"});
}

TEST_CASE("replicas go to members that are there and have room") {
  club c{{"d1", "d2", "d3", "good"}};
  c.enter("full", {.blocks = {.quota_bytes = 0}});
  for (const auto* name : {"d1", "d2", "d3"}) c.w.crash(name);
  c.w.run_for(20'000);
  const auto put = [&c](int number) { return c.lab->put(bytes(100, static_cast<std::byte>(number)), {.replicas = 1}); };
  auto began = c.w.now_ms();
  for (int i = 0; i < 8; ++i) REQUIRE(put(i));
  CHECK(c.w.now_ms() - began < 3000);

  for (const auto* name : {"good", "full", "d1"}) c.w.crash(name);
  c.w.run_for(20'000);
  began = c.w.now_ms();
  CHECK(put(9).code() == errc::threshold_not_met);
  CHECK(c.w.now_ms() - began < 20'000);
}

} // namespace gone_members_test
