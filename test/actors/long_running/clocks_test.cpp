// A device that starts with its clock behind, until NTP corrects it.
#include "actors/long_running/lab.hpp"

namespace long_use_test {
namespace {

constexpr time_ms hour_ms = 3'600'000;

/// The server keeps the topic, and the device knows that.
struct lab_with_device : lab {
  lab_with_device() : lab{{"server", "device"}} {
    REQUIRE(topic_at("server").keep());
    w.run_for(5000);
  }

  void restart_behind(time_ms by_ms) {
    w.crash("device");
    w.set_clock("device", -static_cast<std::int64_t>(by_ms));
    w.restart("device");
  }

  void say(const std::string& text) { REQUIRE(topic_at("device").publish(text)); }
};

} // namespace

TEST_CASE("a running subscriber gets a gap for an event that a slow clock has dated before its beginning") {
  lab_with_device t;
  t.listen_at("server");
  t.restart_behind(hour_ms);
  t.say("before");
  t.w.step_clock("device", hour_ms);
  t.w.run_for(90'000);
  CHECK(t.heard == texts{"misdated"});
  t.say("after");
  t.w.run_for(5000);
  CHECK(t.heard == texts{"misdated", "after"});
  t.heard.clear();
  t.listen_at("server", 10);
  t.w.run_for(5000);
  CHECK(t.heard == texts{"before", "after"});
}

TEST_CASE("that gap comes late if the slow clock has reached the subscriber's beginning meanwhile") {
  lab_with_device t;
  t.listen_at("server");
  t.restart_behind(240'000);
  t.say("first");
  t.w.run_for(180'000);
  t.say("second");
  t.w.step_clock("device", 240'000);
  t.w.run_for(90'000);
  CHECK(t.heard == texts{"second", "misdated"});
}

TEST_CASE("a subscriber gets no gap for an event that was truly published before it began") {
  lab_with_device t;
  SUBCASE("the publisher's clock is corrected later") {
    t.restart_behind(hour_ms);
    t.say("old");
    t.w.run_for(150'000);
    t.listen_at("server");
    t.w.step_clock("device", hour_ms);
  }
  SUBCASE("the publisher has slept") {
    t.w.cut_off("device");
    t.say("old");
    t.w.run_for(150'000);
    t.listen_at("server");
    t.w.sleep(hour_ms);
  }
  SUBCASE("the subscriber's clock was as slow") {
    t.w.cut_off("device");
    t.say("old");
    t.w.run_for(150'000);
    t.listen_at("server");
    for (const auto* name : {"server", "device"}) t.w.step_clock(name, hour_ms);
  }
  t.w.run_for(5000);
  t.w.heal();
  t.w.run_for(90'000);
  t.say("new");
  t.w.run_for(5000);
  CHECK(t.heard == texts{"new"});
}

TEST_CASE("a node gets what it has refused because its clock was behind") {
  lab_with_device t;
  t.restart_behind(72 * hour_ms);
  t.w.run_for(5000);
  const auto engine = t.w["server"].spawn_engine<news_actor, deaf_engine>({.name = "printer"});
  REQUIRE(engine);
  REQUIRE(t.domain_at("server").set("colour", "red"));
  const auto topic = t.topic_at("server", "alarms");
  REQUIRE(topic.keep());
  t.w.run_for(30'000);
  const auto knows_engine = [&] {
    const auto known = *t.w["device"].engines();
    return std::ranges::any_of(known, [&](const auto& e) { return e.id == engine->id; });
  };
  REQUIRE_FALSE(knows_engine());
  t.w.step_clock("device", 72 * hour_ms);
  SUBCASE("its quiet link times out at the step") {}
  SUBCASE("its link lives on, because a frame arrives first") {
    REQUIRE(t.w["server"].spawn_engine<news_actor, deaf_engine>({.name = "scanner"}));
  }
  t.w.run_for(60'000);
  CHECK(knows_engine());
  CHECK(t.domain_at("device").get("colour"));
  const auto report = t.topics_at("device").report(topic.id());
  CHECK((report && report->keepers.size() == 1 && report->info.standing.creator));
}

} // namespace long_use_test
