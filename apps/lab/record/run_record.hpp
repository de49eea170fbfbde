// The events, calls and faults of a run as one document, for judges and notebooks in Python.
#pragma once

#include "hanse/lab/record/run_journal.hpp"

#include <nlohmann/json_fwd.hpp>

namespace hanse::app {

/// Returns the document that docs/reference/python-sim.md describes. It reads the events, the faults and the lines of
/// calls in `history`. `actions` say which nodes are faulty.
nlohmann::json record_of(const run_history& history, const sim::scenario& s, const std::vector<sim::action>& actions,
                         std::uint64_t seed);

/// Returns a problem for a terminal: on one line of at most `width`, and then the lines of its traceback, if it has
/// one.
std::string problem_in_lines(std::string_view problem, std::size_t width = std::string_view::npos);

/// Opens or closes a fault that lasts in the journal.
void note_fault(run_journal& journal, const sim::scenario& s, const sim::action& fault, bool begins);

/// Returns a line for each action, with the time at which the record and the picture of the run have it.
std::vector<std::string> actions_in_words(std::vector<sim::action> schedule, const sim::scenario& s,
                                          const run_history& history);

} // namespace hanse::app
