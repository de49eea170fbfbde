// Finds what a scenario with "fidelity": "engines" cannot have, so that it is refused before anything runs.
#pragma once

#include "hanse/lab/files/scenario_file.hpp"

namespace hanse::app {

/// Adds a problem for each key, fault, step and setting that needs whole nodes. `root` is the file's content.
void refuse_what_needs_nodes(problem_list& problems, const nlohmann::json& root, const scenario_file& f);

} // namespace hanse::app
