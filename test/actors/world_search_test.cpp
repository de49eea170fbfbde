// The faults of scenario files in a C++ test, invariants, and a search that chooses its own faults.
#include "actors/calculator.hpp"

#include "hanse/test/faults.hpp"

#include <doctest/doctest.h>

namespace world_search_test {

using namespace hanse;
using hanse::test::world;

namespace {

/// Reports "voted" every half second with the next number, which it forgets in a crash.
struct forgetful_voter {
  forgetful_voter(calculator_actor::pointer self, engine_context context) : self(self), context(std::move(context)) {}

  calculator_actor::behavior_type make_behavior() {
    vote_later();
    return calculator_engine{self}.make_behavior();
  }

  void vote_later() {
    self->run_delayed(std::chrono::milliseconds{500}, [this] {
      context.event("voted", {{"term", ++term}});
      vote_later();
    });
  }

  calculator_actor::pointer self;
  engine_context context;
  int term = 0;
};

void start_voters(world& w) {
  for (const auto* name : {"a", "b", "c"})
    w.start(name, [](node& n) { REQUIRE(n.spawn_engine<calculator_actor, forgetful_voter>({})); });
}

bool votes_once_in_a_term(const world& w) {
  std::set<std::pair<std::string, std::string>> votes;
  return std::ranges::all_of(w.events(),
                             [&](const auto& e) { return votes.emplace(e.node, e.fields.at("term")).second; });
}

void vote_under_faults(world& w) {
  start_voters(w);
  // [rules]
  using enum sim::fault_kind;
  w.always("a node votes once in a term", [&w] { return votes_once_in_a_term(w); });
  test::run_with_faults(w,
                        {{.what = crash, .from = "b", .permille = 300, .length_ms = {10, 100}, .on = "voted"},
                         {.what = partition, .per_minute = 30, .mode = sim::partition_mode::bridge}},
                        10'000);
  // [rules]
}

std::string problem_with(const std::vector<sim::fault_rule>& rules) {
  const auto found = test::find_failure(
      [&](world& w) {
        start_voters(w);
        test::run_with_faults(w, rules, 1000);
      },
      {.seeds = 1});
  return found ? found->what : "";
}

} // namespace

TEST_CASE("test kit: a fault follows an event, an invariant ends the run, and only the needed fault is left") {
  const auto found = test::find_failure(vote_under_faults, {.seeds = 1});
  REQUIRE(found);
  CHECK(found->what == "a node votes once in a term");
  REQUIRE(found->in_words.size() == 1);
  CHECK(found->in_words[0].find(": crash b,") != std::string::npos);
}

TEST_CASE("test kit: a search finds a crash without being told of any fault") {
  const auto found = test::find_failure([](world& w) {
    start_voters(w);
    w.run_for(1000);
    test::run_with_random_faults(w, 3000);
    w.run_for(1000);
    w.expect(votes_once_in_a_term(w), "a node votes once in a term");
  });
  REQUIRE(found);
  CHECK(found->what == "a node votes once in a term");
  CHECK(found->in_words.size() == 1);
}

TEST_CASE("test kit: a fault that can never happen fails the test") {
  using enum sim::fault_kind;
  CHECK(problem_with({{.what = crash, .at_ms = {100}}}) == "");
  CHECK(problem_with({{.what = crash}}) == "a fault has `per_minute` or `at_ms`");
  CHECK(problem_with({{.what = crash, .permille = 1000, .on = "vote"}}).find("the event \"vote\"") !=
        std::string::npos);
  CHECK(problem_with({{.what = crash, .from = "d", .per_minute = 5}}).starts_with("the faults are valid"));
}

TEST_CASE("test kit: what must happen sometimes fails a search only if it happens in no seed") {
  const auto search_with = [](int run_that_holds) {
    int runs = 0;
    return test::find_failure([&](world& w) { w.sometimes(++runs == run_that_holds, "it happens"); }, {.seeds = 3});
  };
  CHECK(!search_with(2));
  CHECK(search_with(0).value().what == "it happens");
  world alone{1};
  CHECK_THROWS_AS(alone.sometimes(false, "it happens"), test::failure);
}

} // namespace world_search_test
