// Lets a node that is for testing lose, repeat and delay messages, as the wires of a simulation do. A process has one
// such node.
#pragma once

#include "hanse/actors/node_parts.hpp"
#include "hanse/control/requests/lab.hpp"
#include "hanse/transport/link/framing.hpp"

namespace hanse::app {

/// Gives a node TLS sessions that obey the commands below. Errors: those of tls_sessions.
expected<unit> allow_message_faults(node_tuning& tuning, const key_pair& key);

/// The command `inject` with the kind "messages". It sets or renews a rule, and sends the late payloads that are due.
expected<inject_request::reply> disturb_messages(const node_parts& n, const inject_request& request);

/// The command `inject` with the kind "partition". It replaces the nodes that unreliable messages cannot reach.
expected<inject_request::reply> cut_off_nodes(const node_parts& n, const inject_request& request);

/// Lets `rewrite` change each frame with messages or adverts, or drop it by returning false. Links call it in their own
/// threads. Precondition: the node has not started.
void rewrite_frames(std::function<bool(frame_kind, bytes& payload)> rewrite);

/// Adds a frame to the link to a peer. It goes out with the link's next frame, or with `send_due_frames`.
void add_frame(const identity& peer, frame_kind kind, const bytes& payload);

/// Holds all messages to a peer back for so long.
void hold_messages(const identity& peer, time_ms length);

/// Sends the frames whose time has come. Returns whether any had waited. An actor must not call it.
bool send_due_frames(const node_core& core);

} // namespace hanse::app
