// Shows a simulated run as one HTML file that needs no server: a lane for each node, and an arrow for each message.
#pragma once

#include "hanse/lab/record/run_journal.hpp"

namespace hanse::app {

/// Returns the page. It ends at the first violation, and leaves out the beginning of a long run.
std::string trace_page(const std::string& title, const std::vector<std::string>& nodes, const run_history& history);

} // namespace hanse::app
