// A search in C++ explains its failure, and says when its failure does not repeat by itself.
#include "hanse/engine.hpp"
#include "hanse/test/faults.hpp"

#include <doctest/doctest.h>

#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <regex>
#include <sstream>

namespace {

using hanse::test::world;

/// Returns what a failing search prints.
std::string failure_of(const std::function<void(world&)>& test, std::uint64_t seeds = 5) {
  std::ostringstream said;
  auto* console = std::cout.rdbuf(said.rdbuf());
  const auto status = hanse::test::search(test, {.seeds = seeds});
  std::cout.rdbuf(console);
  CHECK(status == 1);
  return said.str();
}

/// Tells its peer the numbers 1 to 12, and reports a gap in those that it hears.
class counting_peer {
public:
  static constexpr auto protocol = "counting/1.0";

  explicit counting_peer(hanse::engine_context context) : context_(std::move(context)) {}

  hanse::task<> count() {
    const auto peer = context_.remote<counting_peer>(context_.peers().at("peer"));
    for (int number = 1; number <= 12; ++number) {
      co_await hanse::sleep_for(std::chrono::milliseconds{100});
      peer.hear(number).send();
    }
  }
  void hear(int number) {
    if (last_ != 0 && number > last_ + 1) context_.event("gap", {{"after", last_}});
    last_ = number;
  }
  HANSE_METHODS(count, hear)

private:
  hanse::engine_context context_;
  int last_ = 0;
};

void count_under_faults(world& w) {
  for (const auto& [name, other] : {std::pair{"a", "b"}, std::pair{"b", "a"}})
    w.start(name, [&w, name, other](hanse::node& n) {
      REQUIRE(n.spawn_engine<counting_peer>({.key = w.key(name), .peers = {{"peer", w.key(other).identity()}}}));
    });
  w.run_for(500);
  w.call(w["a"].remote<counting_peer>(w.key("a").identity()).count());
  hanse::test::run_with_random_faults(w, 1500);
}

void no_number_is_skipped(world& w) {
  count_under_faults(w);
  const auto has = [&w](const char* word) {
    return std::ranges::any_of(w.trace(), [&](auto& line) { return line.contains(word); });
  };
  if (has("fault 0 adversary") || has(" drop ")) w.expect(w.events().empty(), "no number is skipped", w.events());
}

} // namespace

TEST_CASE("what an adversary has done is shrunk to one lost message, which the story and the picture show") {
  const auto said = failure_of(no_number_is_skipped, 40);
  INFO(said);
  std::smatch found;
  REQUIRE(std::regex_search(
      said, found,
      std::regex{"skipped\n  fault \\d+: drop a loses [^\n]*\nThese[^$]*see it in (\\S+)\n.*=[\\dv]+\\+\\d+\n$"}));
  CHECK(std::filesystem::remove(found[1].str()));
  CHECK(std::regex_search(said, std::regex{R"(sends hear\(\d+\) to b \(lost\)[^!]*! +reports gap)"}));
}

TEST_CASE("a search varies the faults of a run from one of its steps on, and HANSE_SEED repeats the varied run") {
  std::map<std::uint64_t, std::vector<std::string>> first_faults; // by seed
  const auto has_the_faults_of_its_seed = [&](world& w) {
    const auto seed = w.random().next_u64();
    count_under_faults(w);
    const auto& own = first_faults.try_emplace(seed, w.faults_so_far()).first->second;
    w.expect(w.faults_so_far() == own, "a seed has one set of faults");
  };
  const auto said = failure_of(has_the_faults_of_its_seed, 8);
  INFO(said);
  std::smatch found;
  REQUIRE(std::regex_search(said, found, std::regex{R"(see it in (\S+)\nreplay with HANSE_SEED=(1v\d+\S*)\n$)"}));
  CHECK(std::filesystem::remove(found[1].str()));
  first_faults.clear();
  ::setenv("HANSE_SEED", found[2].str().c_str(), 1);
  const auto again = failure_of(has_the_faults_of_its_seed);
  ::unsetenv("HANSE_SEED");
  CHECK(again == said);
  CHECK(std::filesystem::remove(found[1].str()));
}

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
