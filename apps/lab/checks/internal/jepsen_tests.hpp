// Reads a file of Jepsen that may hold several tests, as the output of `lein run test --test-count 2` does.
#pragma once

#include "hanse/lab/checks/jepsen.hpp"

namespace hanse::sim {

/// Returns a history for each test with calls, and at least one history. Each test has set up its database anew.
/// In a log, Jepsen announces each test. Among maps, a test begins with `:index 0`, or else with a new list.
/// Errors: those of read_jepsen.
expected<std::vector<call_history>> read_jepsen_tests(std::string_view text, history_keys keys);

} // namespace hanse::sim
