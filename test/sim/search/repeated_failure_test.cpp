// A search in C++ says when its failure does not repeat by itself.
#include "hanse/test/world.hpp"

#include <doctest/doctest.h>

#include <iostream>
#include <sstream>

namespace {

using hanse::test::world;

/// Returns what a failing search prints.
std::string failure_of(const std::function<void(world&)>& test) {
  std::ostringstream said;
  auto* console = std::cout.rdbuf(said.rdbuf());
  const auto status = hanse::test::search(test, {.seeds = 5});
  std::cout.rdbuf(console);
  CHECK(status == 1);
  return said.str();
}

} // namespace

TEST_CASE("a failure that needs the static variables of earlier seeds is said not to repeat") {
  static int runs = 0;
  const auto said = failure_of([](world& w) { w.expect(++runs < 3, "there are few runs"); });
  INFO(said);
  CHECK(said.find("does not repeat: by itself, its run passes") != said.npos);
  CHECK(said.find("static variables") != said.npos);
  CHECK(said.ends_with("replay with HANSE_SEED=3:\n"));
}

TEST_CASE("a run that fails in another way by itself names that failure") {
  static std::vector<std::uint64_t> draws;
  const auto first_draw = world{1}.random().below(1'000'000);
  const auto said = failure_of([&](world& w) {
    draws.push_back(w.random().below(1'000'000));
    w.expect(draws.front() == first_draw, "seed 1 comes first");
    w.expect(draws.size() == 1, "there is one run");
  });
  INFO(said);
  CHECK(said.find("by itself, its run fails with: seed 1 comes first") != said.npos);
}

TEST_CASE("a failure that follows from its seed gets no warning") {
  CHECK(failure_of([](world& w) { w.expect(false, "it works"); }) ==
        "does not hold: it works\nreplay with HANSE_SEED=1:\n");
  CHECK(failure_of([](world& w) { w.sometimes(false, "it happens"); }) ==
        "does not hold: it happens\nreplay with HANSE_SEED=1:\n");
}
