// A node that is stopped cleanly before it has heard of a log replica.
#include "actors/long_running/lab.hpp"

namespace long_use_test {

TEST_CASE("a clean stop keeps the events of a node that has not heard of the replica") {
  lab t{{"server", "laptop"}};
  t.w.cut_off("laptop");
  REQUIRE(t.topic_at("server").keep());
  t.listen_at("server");
  texts published{"one", "two"};
  time_ms pause_ms = 0;
  SUBCASE("it has not noticed the split yet") {}
  SUBCASE("it has") {
    pause_ms = 120'000;
  }
  SUBCASE("an event is large") {
    published.emplace_back(300'000, 'x');
  }
  for (const auto& text : published) {
    REQUIRE(t.topic_at("laptop").publish(text));
    t.w.run_for(pause_ms);
    t.restart_cleanly("laptop");
  }
  t.w.heal();
  t.w.run_for(120'000);
  CHECK((t.heard == published));
}

TEST_CASE("an event and its cause outlive a clean stop although the cause's publisher has crashed") {
  lab t{{"server", "laptop", "phone"}};
  t.listen_at("laptop");
  t.w.cut_off("server");
  REQUIRE(t.topic_at("server").keep());
  REQUIRE(t.topic_at("phone").publish("question"));
  REQUIRE(t.w.run_until([&] { return !t.heard.empty(); }));
  REQUIRE(t.topic_at("laptop").publish("answer"));
  t.w.crash("phone");
  t.restart_cleanly("laptop");
  t.w.heal();
  t.w.run_for(120'000);
  t.heard.clear();
  t.listen_at("server", topic_history_max);
  t.w.run_for(60'000);
  CHECK(t.heard == texts{"question", "answer"});
}

} // namespace long_use_test
