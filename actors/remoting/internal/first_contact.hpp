// Reaches a node of the own system by a host and a port alone. A node dials only identities, so a handshake of its own
// first asks which node listens there, and which of its ports that is. The session may use another connection. The
// answer proves nothing; the hello of the session shows whose node it is.
#pragma once

#include "hanse/actors/base/node_core.hpp"

namespace hanse::internal {

inline constexpr std::chrono::seconds first_contact_timeout{15};

struct first_contact {
  identity node;
  std::uint16_t accepted_at = 0; ///< the port as that node knows it
};

/// Returns who listens at that port. Ends early when `cancelled` returns true. Errors: those of connect_tcp and of a
/// TLS handshake, and `unsupported_version` if the node does not tell the port.
expected<first_contact> make_first_contact(const std::string& host, std::uint16_t port,
                                           const std::function<bool()>& cancelled);

/// Returns the spawn server (spawn_server.hpp) of a peer, and opens the session if there is none. The node dials
/// `address` for as long as the session lasts, unless it is empty. Errors: `permission_denied`, and those of
/// session::await_spawn_server.
expected<caf::actor> spawn_server_of(const node_core& core, const identity& peer, const std::string& address = {});

} // namespace hanse::internal
