// Decides when the measuring of a run ends. A run may go on for much longer, because it waits for its faults to end.
#pragma once

#include "hanse/lab/runner/cluster_run.hpp"

namespace hanse::app {

/// Drops from the report's history what has happened after the scenario's own steps. Adds a note to the report where
/// the length of a fault still changes the figures.
void end_measuring(const scenario_file& plan, run_report& report);

} // namespace hanse::app
