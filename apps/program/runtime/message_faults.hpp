// Lets a node that is for testing lose, repeat and delay messages, as the wires of a simulation do. A process has one
// such node.
#pragma once

#include "hanse/actors/node_parts.hpp"
#include "hanse/program/control/control_backend.hpp"

namespace hanse::app {

/// Gives a node TLS sessions that obey the commands below. Errors: those of tls_sessions.
expected<unit> allow_message_faults(node_tuning& tuning, const key_pair& key);

/// The command `inject` with the kind "messages". It sets or renews a rule, and sends the late payloads that are due.
control_result disturb_messages(const node_parts& n, control_request& request);

/// The command `inject` with the kind "partition". It replaces the nodes that unreliable messages cannot reach.
control_result cut_off_nodes(const node_parts& n, control_request& request);

} // namespace hanse::app
