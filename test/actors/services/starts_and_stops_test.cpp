// Events and joins around the start and the stop of a node.
#include "actors/services/jobs.hpp"
#include "kit/seeds.hpp"

#include "hanse/actors/node_parts.hpp"
#include "hanse/test/world.hpp"

#include <doctest/doctest.h>

namespace starts_and_stops_test {

using namespace hanse;
using journal = std::vector<std::string>;

struct newsroom {
  explicit newsroom(std::uint64_t seed = test::seed()) : w{seed} {
    w.start("listener");
    w.start("job");
    ticket = w["listener"].create_domain("lab")->ticket();
  }

  auto news_at(const std::string& name) { return w[name].join(ticket)->topic<first::worker_actor>("news"); }

  first::worker_actor reader(journal& into) {
    return caf::actor_cast<first::worker_actor>(
        w.actors().spawn<first::worker_actor::stateful_impl<first::worker>>(&into));
  }

  bool has_logged(std::string_view text) const {
    return std::ranges::any_of(w.trace(), [&](const auto& line) { return line.find(text) != line.npos; });
  }

  journal heard, late, latest;
  test::world w;
  std::string ticket;
};

TEST_CASE("a node that joins, publishes and stops at once hands its event over") {
  newsroom r;
  REQUIRE(r.news_at("listener").subscribe(r.reader(r.heard)));
  r.w.run_for(5000);
  REQUIRE(r.news_at("job").publish(first::job{"done"}));
  r.w["job"].stop();
  r.w.run_for(1000);
  CHECK(r.heard == journal{"done"});
  CHECK_FALSE(r.has_logged("events_not_handed_over"));
}

TEST_CASE("a node that stops reports the events that no other node has got") {
  newsroom r;
  REQUIRE(r.news_at("listener").subscribe(r.reader(r.heard)));
  const auto news = r.news_at("job");
  r.w.run_for(5000);
  r.w.pause("listener", true);
  for (const auto* text : {"a", "b"}) REQUIRE(news.publish(first::job{text}));
  r.w["job"].stop();
  r.w.pause("listener", false);
  CHECK(r.has_logged("job events_not_handed_over 2"));
}

TEST_CASE("subscribers get as much history as they ask for, although their node has published first") {
  newsroom r;
  const auto there = r.news_at("listener");
  REQUIRE(there.subscribe(r.reader(r.heard)));
  r.w.run_for(5000);
  for (const auto* text : {"a", "b", "c"}) REQUIRE(there.publish(first::job{text}));
  r.w.run_for(5000);

  const auto here = r.news_at("job");
  REQUIRE(here.publish(first::job{"own"}));
  SUBCASE("before it has joined the topic") {}
  SUBCASE("afterwards") {
    r.w.run_for(5000);
  }
  REQUIRE(here.subscribe(r.reader(r.late), {.history = 10}));
  REQUIRE(here.subscribe(r.reader(r.latest)));
  r.w.run_for(5000);
  std::ranges::sort(r.late);
  CHECK(r.late == journal{"a", "b", "c", "own"});
  CHECK(r.latest.empty());
}

TEST_CASE("each subscriber of a node gets the history that it asks for, whatever the others have asked for") {
  newsroom r;
  const auto there = r.news_at("listener");
  for (const auto* text : {"a", "b", "c"}) REQUIRE(there.publish(first::job{text}));
  r.w.run_for(5000);

  const auto here = r.news_at("job");
  REQUIRE(here.subscribe(r.reader(r.latest)));
  SUBCASE("before the node has joined the topic") {}
  SUBCASE("afterwards") {
    r.w.run_for(5000);
  }
  REQUIRE(here.subscribe(r.reader(r.late), {.history = 2}));
  REQUIRE(here.subscribe(r.reader(r.heard), {.history = 10}));
  r.w.run_for(5000);
  CHECK(r.latest.empty());
  CHECK(r.late == journal{"b", "c"});
  CHECK(r.heard == journal{"a", "b", "c"});
}

struct joining_worker {
  joining_worker(first::worker_actor::pointer self, const engine_context& context, const std::string& ticket,
                 journal* outcomes) {
    context.join(self, ticket)
        .then([outcomes](const async_domain&) { outcomes->emplace_back("joined"); },
              [outcomes](const error& why) { outcomes->push_back(to_string(why)); });
  }
  static first::worker_actor::behavior_type make_behavior() {
    return {[](const first::job& j) { return first::receipt{j.text}; }};
  }
};

TEST_CASE("two engines of one node join the same domain at the same time") {
  newsroom r;
  const engine_context context{r.w["job"].core(), r.w["job"].id()};
  for (int i = 0; i < 2; ++i)
    REQUIRE(context.spawn_engine<first::worker_actor, joining_worker>({}, r.ticket, &r.heard));
  r.w.run_for(5000);
  CHECK(r.heard == journal{"joined", "joined"});
}

TEST_CASE("a founder that restarts while its other members are gone admits a newcomer in time") {
  for (std::uint64_t seed = 1; seed <= 12; ++seed) { // the newcomer's pauses are random
    CAPTURE(seed);
    newsroom r{seed};
    r.news_at("job");
    r.w.run_for(5000);
    r.w.crash("job");
    r.w.crash("listener");
    r.w.restart("listener");
    const auto lab = r.w["listener"].create_domain("lab");
    const auto joined = r.w.start("guest").join(lab->ticket());
    CHECK_MESSAGE(joined, to_string(joined.error()));
  }
}

} // namespace starts_and_stops_test
