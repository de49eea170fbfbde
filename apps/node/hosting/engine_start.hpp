// Starts the engines of a node from its configuration and from the records of its last run.
#pragma once

#include "hanse/node/hosting/engine_host.hpp"

namespace hanse::app {

/// Starts the engines that are here. Only a mistake in the configuration keeps the node from starting, because the
/// operator needs a running node to repair or delete an engine.
expected<unit> start_engines(engine_host& h, node& n, std::vector<engine_config> configured);

} // namespace hanse::app
