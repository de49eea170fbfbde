// Makes the commits of a test node slow, or makes them fail. The state is global, so a process can have only one such
// node.
#pragma once

#include "hanse/actors/base/node_core.hpp"
#include "hanse/control/requests/lab.hpp"

namespace hanse::app {

/// Lets `disturb_disk` control the node's commits.
void allow_disk_faults(node_tuning& tuning);

/// The command `inject` with the kind "disk". It changes only what the request names.
inject_request::reply disturb_disk(const inject_request& request);

} // namespace hanse::app
