// Remote administration. A node sends control commands to another one, which lists it among its operators. Commands and
// answers travel as signed messages between the two nodes.
#pragma once

#include "hanse/actors/node_parts.hpp"
#include "hanse/node/life/node_life.hpp"

namespace hanse::app {

/// Answers the control commands that operators send from their nodes.
expected<unit> serve_operators(node& n, const control_config& config);

/// The command `remote`, which sends a control command to another node.
control_result ask_remote(const node_parts& n, const node_life& life, control_request& request);

} // namespace hanse::app
