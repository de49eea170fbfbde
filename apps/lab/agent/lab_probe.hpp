// Adds to a node what its configuration allows the laboratory: the faults of the request `inject`, a meter of its
// traffic, and an agent.
#pragma once

#include "hanse/node/runtime_backend.hpp"

namespace hanse::app {

enum class probe_place : std::uint8_t { process, simulation };

std::unique_ptr<node_probe> make_lab_probe(runtime_backend& backend, probe_place place);

} // namespace hanse::app
