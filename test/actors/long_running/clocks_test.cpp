// A device that starts with its clock behind, until NTP corrects it.
#include "actors/long_running/lab.hpp"

namespace long_use_test {
namespace {

constexpr time_ms hour_ms = 3'600'000;

/// The server keeps the topic, and the device knows that.
struct lab_with_device : lab {
  explicit lab_with_device(bool is_kept = true) : lab{{"server", "device", "desk"}} {
    if (is_kept) REQUIRE(topic_at("server").keep());
    w.run_for(5000);
  }

  void restart_behind(time_ms by_ms) {
    w.crash("device");
    w.set_clock("device", -static_cast<std::int64_t>(by_ms));
    w.restart("device");
  }

  void correct_while_stopped() {
    w["device"].stop();
    w.crash("device");
    w.set_clock("device", 0);
    w.restart("device");
  }

  void say(const std::string& text) { REQUIRE(topic_at("device").publish(text)); }

  topic_cursor cursor_of_now() { return {topic_at("desk").id(), w.wall_ms()}; }

  void resume_at(const std::string& name, const topic_cursor& cursor) {
    const auto on_lost = [this](const topic_gap& gap) { heard.emplace_back(to_string(gap.reason)); };
    REQUIRE(topic_at(name).subscribe([this](const std::string& text) { heard.push_back(text); },
                                     {.cursor = cursor, .on_lost = on_lost}));
  }
};

} // namespace

TEST_CASE("a running subscriber gets an event that a slow clock has dated before its beginning") {
  lab_with_device t;
  t.listen_at("server");
  t.restart_behind(hour_ms);
  t.say("before");
  t.w.step_clock("device", hour_ms);
  t.w.run_for(90'000);
  CHECK(t.heard == texts{"before"});
  t.say("after");
  t.w.run_for(5000);
  CHECK(t.heard == texts{"before", "after"});
  t.heard.clear();
  t.listen_at("server", 10);
  t.w.run_for(5000);
  CHECK(t.heard == texts{"before", "after"});
}

TEST_CASE("a running subscriber gets that event although the clock is corrected while the publisher is stopped") {
  lab_with_device t;
  t.say("old");
  t.w.run_for(150'000);
  SUBCASE("at the log replica") {
    t.listen_at("server");
  }
  SUBCASE("at another member") {
    t.listen_at("desk");
  }
  t.w.run_for(5000);
  t.restart_behind(hour_ms);
  t.say("before");
  t.correct_while_stopped();
  t.w.run_for(90'000);
  CHECK(t.heard == texts{"before"});
  t.say("after");
  t.w.run_for(5000);
  CHECK(t.heard == texts{"before", "after"});
}

TEST_CASE("a subscriber that resumes from a cursor gets that event, and no old one") {
  lab_with_device t;
  t.say("old");
  t.w.run_for(150'000);
  const auto cursor = t.cursor_of_now();
  t.restart_behind(hour_ms);
  t.say("before");
  t.correct_while_stopped();
  t.w.run_for(90'000);
  t.restart_cleanly("server");
  t.resume_at("desk", cursor);
  t.w.run_for(90'000);
  CHECK(t.heard == texts{"before"});
}

TEST_CASE("in a topic without a log replica, such an event arrives, also after a resumption") {
  lab_with_device t{false};
  t.listen_at("server");
  t.w.run_for(5000);
  t.say("old");
  t.w.run_for(150'000);
  t.heard.clear();
  t.resume_at("desk", t.cursor_of_now());
  t.w.run_for(5000);
  CHECK(t.heard.empty());
  t.restart_behind(hour_ms);
  t.say("before");
  t.w.step_clock("device", hour_ms);
  t.w.run_for(90'000);
  t.say("after");
  t.w.run_for(5000);
  std::ranges::sort(t.heard);
  CHECK(t.heard == texts{"after", "after", "before", "before"});
}

TEST_CASE("events keep their order if the slow clock has reached the subscriber's beginning meanwhile") {
  lab_with_device t;
  t.listen_at("server");
  t.restart_behind(240'000);
  t.say("first");
  t.w.run_for(180'000);
  t.say("second");
  t.w.step_clock("device", 240'000);
  t.w.run_for(90'000);
  CHECK(t.heard == texts{"first", "second"});
}

TEST_CASE("the old events of an offline publisher arrive if no log had them when the subscription began") {
  lab_with_device t;
  t.w.cut_off("device");
  for (const auto* text : {"one", "two", "three"}) t.say(text);
  t.w.run_for(150'000);
  t.listen_at("server");
  t.w.run_for(5000);
  t.w.heal();
  t.w.run_for(90'000);
  t.say("new");
  t.w.run_for(5000);
  CHECK(t.heard == texts{"one", "two", "three", "new"});
}

TEST_CASE("an old event is new to a subscriber only if no log within its reach had the event") {
  lab_with_device t;
  texts expected{"old", "new"};
  SUBCASE("the publisher's clock is corrected later") {
    t.restart_behind(hour_ms);
    t.say("old");
    t.w.run_for(150'000);
    t.listen_at("server");
    t.w.step_clock("device", hour_ms);
  }
  SUBCASE("the subscriber's clock was as slow") {
    t.w.cut_off("device");
    t.say("old");
    t.w.run_for(150'000);
    t.listen_at("server");
    for (const auto* name : {"server", "device", "desk"}) t.w.step_clock(name, hour_ms);
  }
  SUBCASE("the subscriber's node gets the event only afterwards") {
    t.w.cut_off("desk");
    t.say("old");
    t.w.run_for(150'000);
    t.listen_at("desk");
  }
  SUBCASE("another member becomes the only log replica") {
    t.say("old");
    t.w.run_for(150'000);
    const auto cursor = t.cursor_of_now();
    t.w.run_for(5000);
    REQUIRE(t.topic_at("desk").keep());
    t.w.run_for(30'000);
    t.w.crash("server");
    t.restart_cleanly("desk");
    t.resume_at("desk", cursor);
    expected = {"new"};
  }
  t.w.run_for(5000);
  t.w.heal();
  t.w.run_for(90'000);
  t.say("new");
  t.w.run_for(5000);
  CHECK(t.heard == expected);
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
