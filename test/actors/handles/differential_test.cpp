// Runs the same generated programs on local handles and through two nodes. CAF decides what is right: all actors must
// see the same. docs/reference/caf-differences.md lists the exceptions. differential.py has the middleman as its
// reference.
#include "actors/handles/programs.hpp"

namespace handles_test {

TEST_CASE("generated programs see the same through two nodes as on local handles") {
  const auto first = setting("HANSE_SEED", 1), end = first + setting("HANSE_PROGRAMS", 150);
  std::optional<two_sides> sides;
  std::size_t lines = 0;
  for (auto seed = first; seed < end; ++seed) {
    if ((seed - first) % 50 == 0) sides.emplace(seed);
    simulated_stage here{*sides, false}, there{*sides, true};
    program local{here, seed};
    const auto expected = local.finish();
    const auto actual = program{there, seed}.finish();
    REQUIRE_MESSAGE(actual == expected, "HANSE_SEED=", seed, ", steps", local.steps);
    lines += static_cast<std::size_t>(std::ranges::count(expected, '\n')) - 3;
  }
  CHECK(lines >= 3 * (end - first - 1));
}

} // namespace handles_test
