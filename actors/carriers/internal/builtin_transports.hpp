// Hanse's own transports. Not installed.
#pragma once

#include "hanse/actors/transport/internal/node_transports.hpp"

namespace hanse::internal {

/// Returns the built-in transports that a node with these options runs, and allows the schemes that the options imply.
transport_list builtin_transports_for(const node_options& options, node_tuning& tuning);

/// circuit://RELAY: byte streams through a relay. Layout: docs/reference/transports.md "Circuits".
std::shared_ptr<basic_transport> make_circuit_transport(const relay_settings& relay);

} // namespace hanse::internal
