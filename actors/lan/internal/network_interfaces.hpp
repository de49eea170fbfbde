// The IP addresses of this machine, and the networks that they are in.
#pragma once

#include "hanse/actors/base/services.hpp"

#include <netinet/in.h>
#include <string>
#include <sys/socket.h>
#include <vector>

namespace hanse::internal {

struct machine_address {
  std::string host; ///< numeric; a link-local IPv6 address has its zone
  unsigned interface = 0;
  bool has_multicast = false;
  sockaddr_storage address = {}, mask = {};

  int family() const noexcept { return address.ss_family; }
};

/// Returns the addresses of the interfaces that are up. Its error, `io_error`, is also a trouble of the node.
expected<std::vector<machine_address>> machine_addresses(node_services& services);

/// Whether a numeric host is in one of these networks, so that no router lies in between.
bool is_in_own_network(const std::string& host, const std::vector<machine_address>& own);

} // namespace hanse::internal
