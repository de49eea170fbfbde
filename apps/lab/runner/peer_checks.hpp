// Finds entries in the `peers` of engines that lead to no engine, or to the wrong one. Messages to them get lost, and
// a run then only times out. These are notes, because a scenario may do so on purpose, or use only the names.
#pragma once

#include "hanse/lab/files/scenario_file.hpp"

namespace hanse::app {

/// Returns a sentence for each entry that the file shows to be wrong.
std::vector<std::string> doubtful_peers(const scenario_file& f);

/// Returns a sentence for each entry that names engines of another type. That is common, so it explains something only
/// if nodes have refused messages for their protocol.
std::vector<std::string> peers_of_other_types(const scenario_file& f);

} // namespace hanse::app
