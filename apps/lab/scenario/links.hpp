// Gives a simulated network the links and regions of a scenario.
#pragma once

#include "hanse/lab/scenario/scenario.hpp"

namespace hanse::sim {

/// Returns the path between nodes for which no other rule holds, or `plain` if the scenario has none.
sim_path path_for_all(const scenario& s, const sim_path& plain = {});

/// Sets the paths that differ from `path_for_all`. `hosts` has the network's name of each node.
void set_paths(sim_network& network, const scenario& s, const std::vector<std::string>& hosts);

} // namespace hanse::sim
