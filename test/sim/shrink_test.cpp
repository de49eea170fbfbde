// Shrinking: what is left of a schedule is what the failure needs.
#include "sim/scenarios.hpp"

#include "hanse/lab/search/shrink.hpp"

#include "hanse/lab/faults/path_faults.hpp"
#include "hanse/lab/plan/work.hpp"

#include <doctest/doctest.h>

namespace shrink_test {

using namespace hanse;
using namespace hanse::sim;

namespace {

std::vector<action> numbered(std::uint32_t count) {
  std::vector<action> out;
  for (std::uint32_t i = 0; i < count; ++i)
    out.push_back(i % 2 == 0 ? action{i, send_work{.node = i % 7}} : action{i, clog_fault{.node = i % 7}});
  return out;
}

/// Tries one candidate at a time.
std::vector<action> minimize(std::vector<action> schedule, std::size_t runs_max,
                             const std::function<bool(const std::vector<action>&)>& fails) {
  const auto first_failing = [&](const std::vector<std::vector<action>>& one) {
    return fails(one.front()) ? std::optional<std::size_t>{0} : std::nullopt;
  };
  return sim::minimize(std::move(schedule), {first_failing, runs_max});
}

bool has(const std::vector<action>& schedule, time_ms at) {
  return std::any_of(schedule.begin(), schedule.end(), [at](const action& a) { return a.at == at; });
}

} // namespace

TEST_CASE("a failure that needs two of 200 actions shrinks to these two") {
  const auto needs_both = [](const std::vector<action>& s) { return has(s, 31) && has(s, 150); };
  const auto left = minimize(numbered(200), 400, needs_both);
  REQUIRE(left.size() == 2);
  CHECK(left[0].at == 31);
  CHECK(left[1].at == 150);
}

TEST_CASE("shrinking takes few candidates, and none of them twice") {
  struct example {
    std::uint32_t actions;
    std::vector<time_ms> needed;
    std::size_t candidates_max;
  };
  const std::vector<example> examples{{20, {7}, 10}, {64, {5, 6, 9, 50}, 36}, {200, {31, 150}, 28}};
  for (const auto& e : examples) {
    std::vector<std::vector<action>> tried;
    const auto left = minimize(numbered(e.actions), 400, [&](const std::vector<action>& s) {
      CHECK(std::count(tried.begin(), tried.end(), s) == 0);
      tried.push_back(s);
      return std::all_of(e.needed.begin(), e.needed.end(), [&](time_ms at) { return has(s, at); });
    });
    CHECK(left.size() == e.needed.size());
    CHECK(tried.size() <= e.candidates_max);
  }
}

TEST_CASE("the fine passes take one candidate for each action of a schedule that needs them all") {
  std::size_t candidates = 0;
  const auto none_fails = [&](const std::vector<std::vector<action>>& all) {
    candidates += all.size();
    return std::optional<std::size_t>{};
  };
  CHECK(minimize(numbered(7), {none_fails}, shrink_passes::fine).size() == 7);
  CHECK(candidates == 7);
}

TEST_CASE("an action goes even if the failure needs it for as long as a later one is there") {
  const auto fails = [](const std::vector<action>& s) { return has(s, 1) && (has(s, 0) || !has(s, 2)); };
  CHECK(minimize(numbered(3), 400, fails).size() == 1);
}

TEST_CASE("shrinking stays within its limit of runs, and its result still fails") {
  std::uint32_t asked = 0;
  const auto left = minimize(numbered(500), 20, [&](const std::vector<action>& s) {
    ++asked;
    return has(s, 3) && has(s, 400) && has(s, 499);
  });
  CHECK(asked <= 20);
  CHECK(has(left, 3));
  CHECK(has(left, 400));
  CHECK(has(left, 499));
  CHECK(left.size() < 500);
}

TEST_CASE("several runs at once give the same result in fewer rounds") {
  const auto shrink_with = [](std::size_t at_once) {
    int rounds = 0;
    const auto first_failing = [&](const std::vector<std::vector<action>>& all) -> std::optional<std::size_t> {
      ++rounds;
      for (std::size_t i = 0; i < all.size(); ++i)
        if (has(all[i], 3) && has(all[i], 90) && has(all[i], 150)) return i;
      return std::nullopt;
    };
    auto left = minimize(numbered(200), {first_failing, 400, at_once});
    return std::pair{std::move(left), rounds};
  };
  const auto alone = shrink_with(1), together = shrink_with(4);
  CHECK(alone.first.size() == 3);
  CHECK((together.first == alone.first));
  CHECK(together.second < alone.second);
}

TEST_CASE("a partition keeps only the nodes that the failure needs") {
  const auto parts_1_from_4 = [](const std::vector<action>& s) {
    const auto names = std::vector<std::string>{"0", "1", "2", "3", "4", "5"};
    return !s.empty() && blocked_paths{with_names(s[0].as<partition_fault>()->sides, names)}.contains("1", "4");
  };
  const auto left = minimize({{7, partition_fault{apart_from_rest({0, 1, 2}, 6), 100}}}, 400, parts_1_from_4);
  CHECK(left == std::vector<action>{{7, partition_fault{{{{1}, {4}}}, 100}}});
}

TEST_CASE("a run that does not converge shrinks to a schedule that still does not") {
  auto s = test::quiet(4, 5000);
  s.converge_ms = 3000;
  s.links = {{}};
  s.links[0].path.latency_min = s.links[0].path.latency_max = 4000;
  s.faults = {test::fault(fault_kind::loss, 100)};
  const auto whole = plan(s, 9);
  const auto never_converges = [&](const std::vector<action>& schedule) {
    const auto found = run(s, 9, schedule).violation;
    return found && found->what == invariant::converges;
  };
  const auto small = minimize(whole, 60, never_converges);
  CHECK(small.size() < whole.size());
  CHECK(never_converges(small));
}

} // namespace shrink_test
