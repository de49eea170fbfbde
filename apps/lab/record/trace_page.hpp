// Shows a simulated run as one HTML file that needs no server: a lane for each node, an arrow for each message, and
// the stores of durable engines at each step. The folder `page/` has what runs in the browser.
#pragma once

#include "hanse/lab/record/run_journal.hpp"

namespace hanse::app {

/// Returns the key by which a moment "evidence" highlights an event. The node has reported `earlier` events of this
/// name at the same time. The keys "call" and "answer" highlight all of those at that time.
std::string event_key(const std::string& name, std::size_t earlier);

/// Returns the key of the call with this number among the journal's lines of calls, and of its answer.
inline std::string call_key(std::size_t number) {
  return "call " + std::to_string(number);
}

/// Returns the page. It ends at the first violation, and leaves out the beginning of a long run.
std::string trace_page(const std::string& title, const std::vector<std::string>& nodes, const run_history& history);

} // namespace hanse::app
