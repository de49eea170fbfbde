// What other parts of the node use of runtime_nodes.cpp.
#pragma once

#include "hanse/actors/node_parts.hpp"
#include "hanse/control/requests/health.hpp"

namespace hanse::app {

/// Returns the counters that every node has.
counters_request::reply counters_of(const node_parts& n);

} // namespace hanse::app
