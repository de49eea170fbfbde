// Lets the nodes of a local network find each other. Each node sends its ticket to a multicast group, and opens a link
// to the nodes whose tickets it receives. This grants no trust: a ticket is signed by its node and only says where that
// node listens.
#pragma once

#include "hanse/actors/node.hpp"

namespace hanse::app {

/// Looks for other nodes in the local network, and lets them find `n`, until the result is destroyed. `place` is the
/// IPv4 address of a network interface, with or without a port; 0.0.0.0 lets the system choose. Errors: `bad_config`,
/// `io_error`.
expected<std::shared_ptr<void>> find_lan_nodes(node& n, const std::string& place);

} // namespace hanse::app
