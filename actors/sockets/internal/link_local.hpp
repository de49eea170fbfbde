// Finds the network interface of a link-local IPv6 address. Not installed.
#pragma once

#include "hanse/actors/sockets/sockets.hpp"

namespace hanse::internal {

/// Does the work of `look_up` for a link-local IPv6 address. If the address has no zone, a listener gets the one
/// interface that has the address, and a dialer gets every interface with a link-local address of its own.
/// Errors: `not_found`.
expected<address_list> look_up_link_local(const std::string& host, std::uint16_t port, int kind, bool passive);

} // namespace hanse::internal
