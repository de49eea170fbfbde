// Lets the commits of a node that is for testing be slow or fail, as those of a simulated disk do. A process has one
// such node.
#pragma once

#include "hanse/actors/base/node_core.hpp"
#include "hanse/program/control/control_backend.hpp"

namespace hanse::app {

/// Makes the commits of a node obey the command below.
void allow_disk_faults(node_tuning& tuning);

/// The command `inject` with the kind "disk". It changes only what the request names.
control_result disturb_disk(control_request& request);

} // namespace hanse::app
