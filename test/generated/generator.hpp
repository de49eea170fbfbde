// Connects a generated test to the `main` that all of them share. The test defines `make_generator`, which says what a
// seed does. main.cpp reads the command line, runs the seeds, reports failures and chooses the exit code.
#pragma once

#include <hanse/test/world.hpp>

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <variant>

namespace generated {

using flag_set = std::set<std::string>;

/// Runs a seed in the given world, and throws if a check fails. The run ends at the first seed that fails, and reports
/// only the faults that the failure needs.
using in_one_world = std::function<void(hanse::test::world&)>;

/// Runs a seed in worlds that the test creates itself, for example to compare several runs.
struct in_own_worlds {
  std::function<bool(std::uint64_t seed)> passes; ///< prints the reason before it returns false
  bool stops_at_failure = true;
};

struct generator {
  std::variant<in_one_world, in_own_worlds> run;

  /// Prints what the seeds have covered, after the last one has run. Returns false if so many seeds should have covered
  /// more.
  std::function<bool(std::uint64_t count)> report_coverage = [](std::uint64_t) { return true; };

  flag_set known_flags = {};
};

/// Registers the test's message types and returns the test. `flags` are the arguments that begin with "--".
generator make_generator(const flag_set& flags);

} // namespace generated
