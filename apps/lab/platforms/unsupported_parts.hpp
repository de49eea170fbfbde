// Finds the parts of a scenario that processes cannot apply, so that the runner can refuse it before any node starts.
#pragma once

#include "hanse/lab/files/scenario_file.hpp"

namespace hanse::app {

/// What a platform can do to the links between its nodes.
struct link_capabilities {
  bool shapes = false, cuts = false, spikes = false;
};

/// Returns each part in a few words, such as "partitions". The result does not depend on the seed.
std::vector<std::string> left_out_by_processes(const scenario_file& plan, link_capabilities powers);

} // namespace hanse::app
