// A durable engine in a program: the node begins its turns, and the program takes their steps. steps.md describes them.
#pragma once

#include "hanse/actors/node_parts.hpp"
#include "hanse/node/clients/program_engine.hpp"

namespace hanse::app {

/// Precondition: the port commits first.
std::shared_ptr<program_engine> make_durable_engine(const node_parts& n, std::shared_ptr<program_port> port);

} // namespace hanse::app
