// The addresses of a node in the simulated network.
#pragma once

#include "hanse/actors/node_options.hpp"

namespace hanse::test {

/// Lets a node listen in the simulated network. mem://NAME stands for its addresses of built-in transports. Those of
/// other transports stay in its advert, so routers choose by what these declare.
void simulate_addresses(const std::string& name, node_options& options);

} // namespace hanse::test
