// Engines that choose their callers.
#include "actors/gauge.hpp"
#include "kit/seeds.hpp"

#include "hanse/actors/hanse.hpp"
#include "hanse/actors/node_parts.hpp"
#include "hanse/test/world.hpp"

#include <doctest/doctest.h>

using measures_actor = caf::typed_actor<caf::result<std::int32_t>(percentage), caf::result<std::int32_t>(value_range)>;
HANSE_PROTOCOL(measures_actor, "measures/1.0")

namespace callers_test {

using namespace hanse;
using hanse::test::world;

namespace {

/// A server and a member in one domain, and a stranger that has a link to both. Each has an engine to call from.
struct office {
  explicit office(node_options server_options = {}) {
    w.start("server", {}, std::move(server_options));
    for (const std::string name : {"member", "stranger"}) {
      w.start(name);
      REQUIRE(w[name].spawn_engine<calculator_actor, calculator_engine>({.key = w.key(name + "'s")}));
    }
    lab = w.domain("lab", {"server", "member"});
  }

  expected<hosted<calculator_actor>> spawn(engine_options options) {
    options.name = "payroll";
    options.key = w.key("payroll");
    options.serves = {lab};
    auto engine = w["server"].spawn_engine<calculator_actor, calculator_engine>(std::move(options));
    w.run_for(2000);
    return engine;
  }

  calculator_actor from(const std::string& node, const remote_options& how = {}) {
    return w[node].remote<calculator_actor>(w.key("payroll").identity(), how, w.key(node + "'s").identity());
  }

  /// Returns the outcome of an addition.
  errc add(const calculator_actor& engine) {
    const auto sum = w.ask<std::int32_t>(engine, calc::add_atom_v, 1, 2);
    return sum ? errc::none : to_hanse(sum.error()).code;
  }

  bool lists_payroll(const std::string& node) {
    const auto all = w[node].engines().value();
    const auto found = std::ranges::find(all, w.key("payroll").identity(), &engine_info::id);
    if (found != all.end()) CHECK((found->name == "payroll" && found->protocols.front().name == "calculator"));
    return found != all.end();
  }

  world w{test::seed()};
  identity lab;
};

struct measures {
  explicit measures(measures_actor::pointer) {}
  measures_actor::behavior_type make_behavior() {
    return {[](const percentage& x) { return x.value; }, [](const value_range& x) { return x.high - x.low; }};
  }
};

/// Notes the level of each event's publisher.
struct level_notes {
  level_notes(measures_actor::pointer self, engine_context context, identity domain, std::vector<int>* levels)
      : self(self), context(std::move(context)), domain(domain), levels(levels) {}
  measures_actor::behavior_type make_behavior() {
    return {[this](const percentage&) { return levels->emplace_back(context.level_of(caller(self), domain)); },
            [](const value_range&) { return 0; }};
  }
  measures_actor::pointer self;
  engine_context context;
  identity domain;
  std::vector<int>* levels;
};

} // namespace

TEST_CASE("callers: only members reach and see an engine of their domain, until they are expelled") {
  office o;
  const auto engine = o.spawn({.callers = caller_set::members_of(o.lab)});
  REQUIRE(engine);
  for (const auto& how : {remote_options{}, remote_options{.reliable = true}, remote_options{.idempotency_key = 7}}) {
    CHECK(o.add(o.from("member", how)) == errc::none);
    CHECK(o.add(o.from("stranger", how)) == errc::permission_denied);
  }
  for (int i = 0; i < 10; ++i) compat::anon_send(o.from("stranger"), calc::add_atom_v, 1, 2); // one burst
  o.w.run_for(2000);
  CHECK(o.w.ask<calculator_stats>(engine->handle, calc::stats_atom_v)->additions == 3);
  CHECK(o.add(o.w["member"].remote<calculator_actor>(o.lab)) == errc::none);
  CHECK(o.lists_payroll("server"));
  CHECK(o.lists_payroll("member"));
  CHECK_FALSE(o.lists_payroll("stranger"));

  REQUIRE(o.w["server"].parts()->domains->expel(o.lab, o.w["member"].id()));
  o.w.run_for(2000);
  CHECK(o.add(o.from("member", {.reliable = true})) == errc::permission_denied);
}

TEST_CASE("callers: a list admits an engine, a node, or the members of a group") {
  world keys{test::seed()};
  const auto group = *make_composite(1, {{keys.key("stranger's").identity(), 1}});
  for (const auto* listed : {"engine", "node", "group"}) {
    office o{{.groups = {{identity_of(group), group}}}};
    const std::map<std::string, identity> ids{
        {"engine", o.w.key("stranger's").identity()}, {"node", o.w["stranger"].id()}, {"group", identity_of(group)}};
    REQUIRE(o.spawn({.callers = caller_set::only({ids.at(listed)})}));
    CHECK(o.add(o.from("stranger")) == errc::none);
    CHECK(o.add(o.from("member")) == errc::permission_denied);
    CHECK(o.lists_payroll("stranger"));
    CHECK_FALSE(o.lists_payroll("member"));
  }
}

TEST_CASE("callers: a handler can ask for a lower level than its engine") {
  office o;
  REQUIRE(o.spawn({.handler_callers = {{"add", caller_set::members_of(o.lab, 5)}}}));
  CHECK(o.add(o.from("member")) == errc::permission_denied);
  CHECK(o.w.ask<calculator_stats>(o.from("stranger"), calc::stats_atom_v)->additions == 0);
  REQUIRE(o.w["server"].parts()->domains->promote(o.lab, o.w["member"].id(), 5));
  o.w.run_for(2000);
  CHECK(o.add(o.from("member")) == errc::none);
}

TEST_CASE("callers: a rule for an unknown handler or group is refused") {
  office o;
  const auto group = identity_of(*make_composite(1, {{o.lab, 1}}));
  CHECK(o.spawn({.handler_callers = {{"ad", caller_set{}}}}).code() == errc::bad_config);
  CHECK(o.spawn({.callers = caller_set::only({group})}).code() == errc::bad_config);
}

TEST_CASE("callers: a handler without an atom is closed by the name of its type") {
  office o;
  const auto closed =
      o.w["server"].spawn_engine<measures_actor, measures>({.handler_callers = {{"percentage", caller_set{}}}});
  REQUIRE(closed);
  const auto engine = o.w["member"].remote<measures_actor>(closed->id);
  CHECK(*o.w.ask<std::int32_t>(engine, value_range{1, 3}) == 2);
  CHECK(o.w.ask<std::int32_t>(engine, percentage{1}).error() == errc::permission_denied);
}

TEST_CASE("callers: an engine learns the node of its caller in a reliable call, too") {
  office o;
  const auto gauge = o.w["server"].spawn_engine<gauge_actor, gauge_engine>({});
  REQUIRE(gauge);
  const auto engine = o.w["member"].remote<gauge_actor>(gauge->id, {.reliable = true}, o.w.key("member's").identity());
  identity node;
  o.w.actors().spawn([&](caf::event_based_actor* self) {
    compat::request(self, engine, caf::infinite, gauges::who_atom_v).then([&](identity, identity at) { node = at; });
  });
  o.w.run_for(5000);
  CHECK(node == o.w["member"].id());
}

TEST_CASE("callers: an event has the level of the node that it comes from, also if an engine has published it") {
  office o;
  std::vector<int> levels;
  const auto& topic = o.w.key("topic");
  const auto own = o.w["server"].spawn_engine<measures_actor, level_notes>({}, o.lab, &levels).value();
  const auto other = o.w.key("member's").identity();
  std::vector publishers{other, own.id, o.w["member"].id()};
  std::ranges::sort(publishers);
  REQUIRE(
      o.w["server"].parts()->topics->add(sign(topic_advert{topic.identity(), 1, o.lab, "t", {}, publishers}, topic)));
  REQUIRE(o.w["server"].domain("lab")->topic<measures_actor>(topic.identity()).subscribe(own.handle));
  o.w.run_for(5000);
  const auto publish = [&](const std::string& node, const identity& publisher) {
    REQUIRE(o.w[node].parts()->topics->publish(topic.identity(), shared_bytes{*encode_body(percentage{1})}, publisher));
    o.w.run_for(5000);
  };
  publish("member", o.w["member"].id());
  publish("member", other);
  publish("server", own.id);
  REQUIRE(o.w["server"].parts()->domains->promote(o.lab, o.w["member"].id(), 5));
  publish("member", other);
  CHECK(levels == std::vector<int>{level_default, level_default, level_introducer, 5});
}

} // namespace callers_test
