// Hanse's own transports. Not installed.
#pragma once

#include "hanse/actors/transport/internal/node_transports.hpp"

namespace hanse::internal {

/// Returns the built-in transports that a node with these options runs, and allows the schemes that the options imply.
transport_list builtin_transports_for(const node_options& options, node_tuning& tuning);

/// Adds the relays in `relay.tickets` to `relay.through` and `peers`. Errors: `bad_config`.
expected<unit> add_relay_tickets(node_options& options, const node_tuning& tuning);

/// Removes a node's loopback addresses if it has a relay on another machine. Other nodes would dial themselves there.
void drop_loopback_addresses(std::vector<weighted_address>& addresses);

/// Returns the one address of a node that suits a stranger best. Precondition: there is one.
const std::string& address_for_strangers(const std::vector<weighted_address>& addresses);

/// circuit://RELAY: byte streams through a relay. Layout: transport/carriers/circuit_message.cpp.
std::shared_ptr<basic_transport> make_circuit_transport(bool is_simulated);

/// punch://RELAY: direct links through NATs. Layout: ../punching.cpp.
std::shared_ptr<basic_transport> make_punch_transport(const relay_settings& relay);

} // namespace hanse::internal
