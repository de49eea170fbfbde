// The transports over a mem_network: mem://, and the simulator's stand-ins for transports that need a machine. Not
// installed.
#pragma once

#include "hanse/actors/base/mem_network.hpp"
#include "hanse/actors/transport/transport.hpp"

namespace hanse::internal {

std::shared_ptr<basic_transport> make_mem_transport(std::shared_ptr<mem_network> memory);

/// Returns a transport with these traits that finds a node by its identity. Precondition: `memory` has wires.
std::shared_ptr<basic_transport> make_stand_in(const transport_traits& traits, std::shared_ptr<mem_network> memory);

} // namespace hanse::internal
