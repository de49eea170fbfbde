// The IP addresses of this machine, and the networks that they are in.
#pragma once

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

/// The addresses of the interfaces that are up.
std::vector<machine_address> machine_addresses();

/// Whether a numeric host is in one of these networks, so that no router lies in between.
bool is_in_own_network(const std::string& host, const std::vector<machine_address>& own);

} // namespace hanse::internal
