// All subscribers of a node together stay within an eighth of its bound on memory, and so do the events of its topics.
#include "actors/long_running/lab.hpp"

#include "hanse/actors/base/node_core.hpp"

namespace long_use_test {
namespace {

constexpr std::size_t memory_bytes = 64 << 20, event_bytes = 200'000, events_each = 15, topic_count = 5;

node_options with_little_memory() {
  auto tuning = std::make_shared<node_tuning>();
  const auto limits = std::make_shared<hanse::internal::capacity>();
  limits->fit_into(memory_bytes);
  tuning->environment.capacity = limits;
  node_options options;
  options.tuning = tuning;
  return options;
}

struct tally {
  std::size_t events = 0, missed = 0;
};

struct slow_engine {
  explicit slow_engine(tally* got) : got(got) {}

  news_actor::behavior_type make_behavior() const {
    return {[this](const std::string&) { ++got->events; }};
  }

  tally* got;
};

struct bounded_lab : lab {
  bounded_lab() : lab{{"a"}, with_little_memory(), 1} {
    for (std::size_t i = 0; i < topic_count; ++i) topics.push_back(topic_at("a", std::to_string(i)));
  }

  void publish(const topic_handle<news_actor>& topic, std::size_t count = events_each) {
    for (std::size_t i = 0; i < count; ++i) REQUIRE(topic.publish(std::string(event_bytes, 'x')));
  }

  topic_subscription open(const topic_handle<news_actor>& topic, std::uint32_t history = 0) {
    const auto token = topics_at("a").open({.topic = topic.id(), .history = history});
    REQUIRE(topics_at("a").await_joined(topic.id()));
    return *token;
  }

  void fetch_all(topic_subscription token, tally& got) {
    for (bool goes_on = true; goes_on;) {
      const auto fetched = topics_at("a").fetch(token, 1000, 100);
      REQUIRE(fetched);
      got.events += fetched->events.size();
      got.missed += fetched->missed;
      goes_on = !fetched->events.empty();
    }
  }

  std::vector<topic_handle<news_actor>> topics;
};

} // namespace

TEST_CASE_FIXTURE(bounded_lab, "subscribers that do not fetch get their events from the logs later") {
  std::vector<topic_subscription> idle;
  for (const auto& topic : topics) idle.push_back(open(topic));
  const auto fast = open(topics.back());
  tally of_fast, of_idle;
  for (const auto& topic : topics)
    for (std::size_t i = 0; i < events_each; ++i) {
      publish(topic, 1);
      fetch_all(fast, of_fast);
    }
  for (const auto token : idle) fetch_all(token, of_idle);
  CHECK(of_fast.events == events_each);
  CHECK(of_idle.events == topic_count * events_each);
}

TEST_CASE_FIXTURE(bounded_lab, "an event that waits for several subscribers counts once") {
  std::vector<topic_subscription> tokens(10);
  for (auto& token : tokens) token = open(topics.front());
  publish(topics.front());
  tally got;
  for (const auto token : tokens) fetch_all(token, got);
  CHECK(got.events == tokens.size() * events_each);
}

TEST_CASE_FIXTURE(bounded_lab, "the events of a stuck actor wait in the log") {
  tally got;
  const auto engine = w["a"].spawn_engine<news_actor, slow_engine>({}, &got);
  REQUIRE(topics.front().subscribe(engine->handle, {.on_gap = [&got](std::uint64_t count) { got.missed += count; }}));
  w.set_handling_time("a", engine->id, test::world::stuck);
  publish(topics.front(), topic_count * events_each);
  w.set_handling_time("a", engine->id, 1);
  w.run_for(5000);
  CHECK(got.missed == 0);
  CHECK(got.events == topic_count * events_each);
}

TEST_CASE_FIXTURE(bounded_lab, "a node does not read a log ahead for very many subscribers, and they lose nothing") {
  const auto& topic = topics.front();
  REQUIRE(topic.keep());
  publish(topic, 5);
  std::vector<topic_subscription> tokens(60);
  for (auto& token : tokens) token = open(topic, topic_history_max);
  w.run_for(15'000);
  tally got;
  fetch_all(open(topic, topic_history_max), got);
  CHECK(got.events == 5);
  std::size_t waiting = 0;
  for (const auto token : tokens)
    if (const auto fetched = topics_at("a").fetch(token, 1000, 0)) waiting += fetched->events.size();
  CHECK(waiting > 0);
  CHECK(waiting * event_bytes <= memory_bytes / 8);
}

TEST_CASE_FIXTURE(bounded_lab, "many topics together keep only their latest events") {
  for (std::size_t i = 0; i < 3 * topic_count; ++i) publish(topic_at("a", std::to_string(i)), 8);
  w.run_for(2000);
  std::size_t stored = 0;
  for (std::size_t i = 0; i < 3 * topic_count; ++i) {
    tally got;
    fetch_all(open(topic_at("a", std::to_string(i)), topic_history_max), got);
    CHECK(got.events > 0);
    stored += got.events;
  }
  CHECK(stored * event_bytes <= memory_bytes / 4 + memory_bytes / 64);
}

TEST_CASE_FIXTURE(bounded_lab, "a subscriber that is cut off stops no publisher, and gets the events later") {
  w.start("b");
  REQUIRE(w["b"].join(domain_at("a").ticket()));
  for (std::size_t i = 0; i < 3 * topic_count; ++i) {
    listen_at("b", 0, std::to_string(i));
    publish(topic_at("a", std::to_string(i)), 1);
  }
  w.run_for(5000);
  heard.clear();
  w.cut_off("b");
  const std::string event(event_bytes, 'x');
  for (std::size_t i = 0; i < 8 * 3 * topic_count; ++i) REQUIRE(topic_at("a", std::to_string(i / 8)).publish(event));
  w.heal();
  w.run_for(120'000);
  CHECK(heard == texts(8 * 3 * topic_count, event));
  CHECK(topics.front().publish(event));
}

} // namespace long_use_test
