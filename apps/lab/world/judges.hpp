// Judges of replicated protocols for tests in C++. They read the events of correct replicas only, and fail the test if
// there is none to judge.
#pragma once

#include "hanse/lab/world/world.hpp"

namespace hanse::test {

/// Returns what correct replicas have reported under this name, for a judge of your own.
std::vector<engine_report> correct_events(world& w, const std::string& event);

/// Reports that agree in the fields `by` must agree in the fields `same`.
void expect_agreement(world& w, const std::string& event, const std::vector<std::string>& by,
                      const std::vector<std::string>& same);

/// Runs the world until each correct node of `replicas` has reported the event anew, which must be within this time.
void expect_progress(world& w, const std::vector<std::string>& replicas, const std::string& event, time_ms within_ms);

} // namespace hanse::test
