// The three outcomes of docs/guide/engines.md, for each callee, destination and size, and whatever happens meanwhile.
// test/cluster/python/overload_test.py judges engines in Python by the same rule.
#include "actors/services/tally.hpp"
#include "kit/seeds.hpp"

#include <doctest/doctest.h>

namespace outcomes_test {

using namespace hanse;
using tally::tally_actor;

struct trial {
  std::string callee, destination, event;
  std::size_t size = 0;
  time_ms after_ms = 0; ///< from the call to the event
};

/// "a" calls. The event hits "b". A domain is served by "b" alone, and a group needs both "b" and "c".
class stage {
public:
  explicit stage(const trial& t) : t_(t) {
    const auto group = *make_composite(2, {{w_.key("b").identity(), 1}, {w_.key("c").identity(), 1}});
    const auto lab = w_.key("domain lab").identity();
    w_.start("a", {}, {.groups = {{identity_of(group), group}}});
    start("b", lab);
    if (t.destination == "group") start("c", lab);
    if (t.destination == "domain") w_.domain("lab", {"a", "b"});
    to_ = t.destination == "group" ? identity_of(group) : t.destination == "domain" ? lab : w_.key("b").identity();
    w_.run_for(3000);
  }

  void judge() {
    const auto handle = w_["a"].remote<tally_actor>(to_, {.reliable = true, .ttl_ms = 20'000});
    const auto answer = w_.call<void>(handle, 1, std::string(t_.size, 'x'));
    w_.run_for(t_.after_ms);
    const bool had_begun = times_handled("b") > 0;
    happen();
    w_.run_for(45'000); // so that a message that was reported as lost can still arrive
    REQUIRE(answer->has_value());
    const auto& outcome = **answer;
    INFO("the caller gets ", outcome ? "the answer" : to_string(outcome.error()));
    const auto times = times_handled("b");
    CHECK(times <= 1);
    CHECK(times_handled("c") <= 1);
    if (outcome)
      CHECK(times == 1);
    else if (outcome.error() != errc::in_doubt)
      CHECK(times + times_handled("c") == 0);
    const bool is_repeated = t_.event == "restart" && t_.destination == "engine" && t_.after_ms == 0;
    if (t_.event == "nothing" || (t_.event == "stop" && had_begun) || is_repeated) CHECK(outcome);
  }

private:
  void start(const std::string& name, const identity& lab) {
    work_[name].answers_after = std::chrono::milliseconds{500};
    w_.start(name, [this, name, lab](node& n) {
      const engine_options options{.name = name, .key = w_.key(name), .serves = {lab}};
      if (t_.callee == "durable")
        REQUIRE(n.spawn_engine<tally_actor, tally::durable>(options));
      else
        REQUIRE(n.spawn_engine<tally_actor, tally::plain>(options, &work_[name]));
    });
  }

  void happen() {
    if (t_.event == "stop") w_["b"].stop();
    if (t_.event == "removal") REQUIRE(w_["b"].release(w_.key("b").identity(), false));
    if (t_.event == "kill" || t_.event == "restart") w_.crash("b");
    if (t_.event != "restart") return;
    w_.run_for(1000);
    w_.restart("b");
  }

  std::size_t times_handled(const std::string& name) {
    const auto is_own = [&](const test::engine_report& e) { return e.node == name; };
    return work_[name].handled.size() + static_cast<std::size_t>(std::ranges::count_if(w_.events(), is_own));
  }

  const trial t_;
  std::map<std::string, tally::work> work_;
  test::world w_{test::seed(), {.latency_min = 5, .latency_max = 10}};
  identity to_;
};

TEST_CASE("a reliable request is answered, in doubt, or never handled") {
  std::vector<trial> trials;
  for (const auto* callee : {"plain", "durable"})
    for (const std::string destination : {"engine", "domain", "group"})
      for (const std::string event : {"nothing", "stop", "kill", "restart", "removal"})
        for (const std::size_t size : {10UL, 1'000'000UL})
          for (const time_ms after_ms : {0U, 12U, 200U})
            if ((size == 10 || destination == "engine") && (event != "nothing" || after_ms == 0))
              trials.push_back({callee, destination, event, size, after_ms});
  for (const auto& t : trials) {
    INFO(t.callee, " callee, ", t.destination, ", ", t.size, " bytes, ", t.event, " after ", t.after_ms, " ms");
    stage{t}.judge();
  }
}

} // namespace outcomes_test
