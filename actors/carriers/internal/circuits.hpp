// circuit://RELAY: byte streams through a relay, as in libp2p's circuit relay. The two ends run an ordinary link over
// such a stream, so it has forward secrecy, and everything that needs a link works. The relay keeps no state.
// Layout: docs/reference/transports.md "Circuits". Not installed.
#pragma once

#include "hanse/actors/base/node_core.hpp"

namespace hanse::internal {

/// Adds the transport of circuits to the options of a node, if these have its scheme. Call the result when the node's
/// router runs; it is empty otherwise.
std::function<expected<unit>(node&)> add_circuits(node_options& options, node_tuning& tuning);

} // namespace hanse::internal
