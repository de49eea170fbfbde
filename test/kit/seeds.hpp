// Repeats the tests of simulated worlds with several seeds. HANSE_SEEDS=100 sets their number, and HANSE_SEED=17 runs
// only that one.
#pragma once

#include <doctest/doctest.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <set>
#include <string>

namespace hanse::test {

#ifdef HANSE_SLOW_BUILD
inline constexpr std::uint64_t usual_seeds = 1; ///< each takes many times as long
#else
inline constexpr std::uint64_t usual_seeds = 3;
#endif

struct seed_rounds {
  static inline std::uint64_t seed = 1;
  static inline std::set<std::string> cases; ///< those that have asked for the seed
};

/// Returns the seed for a world. `run_with_seeds` repeats each test case that calls this function.
inline std::uint64_t seed() {
  seed_rounds::cases.emplace(doctest::getContextOptions()->currentTest->m_name);
  return seed_rounds::seed;
}

/// For `main`: runs all test cases, and then those that need a seed with each further one.
inline int run_with_seeds(int argc, char** argv) {
  const char* only = std::getenv("HANSE_SEED");
  const char* count = std::getenv("HANSE_SEEDS");
  if (only != nullptr) seed_rounds::seed = std::stoull(only);
  int status = doctest::Context{argc, argv}.run();
  if (only != nullptr || seed_rounds::cases.empty()) return status;
  std::string filter;
  for (auto name : seed_rounds::cases) {
    std::ranges::replace(name, ',', '?'); // a comma would end the name
    filter += (filter.empty() ? "" : ",") + name;
  }
  const auto last = count != nullptr ? std::stoull(count) : usual_seeds;
  while (++seed_rounds::seed <= last) {
    std::cout << "HANSE_SEED=" << seed_rounds::seed << std::endl;
    doctest::Context again;
    again.addFilter("test-case", filter.c_str());
    again.setOption("no-intro", true);
    status |= again.run();
  }
  return status;
}

} // namespace hanse::test
