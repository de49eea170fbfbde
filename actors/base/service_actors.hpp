// The typed handles that a node takes from programs that extend it. Their messages may be incomplete types here, so
// that node.hpp compiles quickly. interfaces.hpp has the node's own actors.
#pragma once

#include "hanse/crypto/identity.hpp"

#include <caf/typed_actor.hpp>

namespace hanse {

struct inbound;
struct outbound;
struct way;
struct link_up_atom;
struct link_down_atom;
struct stop_atom;

/// Receives all messages of one protocol between nodes, such as hanse.domain, or all messages to one domain or topic.
/// To get them, it registers the protocol's name at the router, or claims the destination. `inbound::peer` is the
/// authenticated node that sent a message and hosts its source. See protocols/routing/local_messages.hpp for how it
/// answers.
using service_actor = caf::typed_actor<caf::result<void>(std::vector<inbound>),   //
                                       caf::result<void>(link_up_atom, identity), // also for links that are up already
                                       caf::result<void>(link_down_atom, identity), caf::result<void>(stop_atom)>;

/// Carries messages to nodes by other ways than links. The router knows it by its scheme ("dtls", "spool"). It returns
/// messages that it cannot send to the router with `unsent_atom`.
using carrier_actor = caf::typed_actor<caf::result<void>(identity, way, std::vector<outbound>), //
                                       caf::result<void>(stop_atom)>;

} // namespace hanse
