// See internal/network_interfaces.hpp.
#include "hanse/actors/lan/internal/network_interfaces.hpp"

#include "hanse/actors/sockets/sockets.hpp"

#include <algorithm>
#include <arpa/inet.h>
#include <array>
#include <cstring>
#include <ifaddrs.h>
#include <memory>
#include <net/if.h>
#include <system_error>

namespace hanse::internal {

namespace {

using ip_bytes = std::array<unsigned char, sizeof(in6_addr)>;

ip_bytes bytes_of_ip(const sockaddr_storage& address, int family) {
  ip_bytes result{};
  if (family == AF_INET)
    std::memcpy(result.data(), &reinterpret_cast<const sockaddr_in&>(address).sin_addr, sizeof(in_addr));
  else
    std::memcpy(result.data(), &reinterpret_cast<const sockaddr_in6&>(address).sin6_addr, sizeof(in6_addr));
  return result;
}

} // namespace

expected<std::vector<machine_address>> machine_addresses(node_services& services) {
  ifaddrs* first = nullptr;
  error failure;
  if (::getifaddrs(&first) != 0)
    failure = {errc::io_error, "cannot list the network interfaces: " + std::generic_category().message(errno) +
                                   "; the node finds no neighbours until it may open a socket of AF_NETLINK "
                                   "(RestrictAddressFamilies= under systemd)"};
  services.note_trouble("interfaces_unknown", "", failure);
  if (failure != errc::none) return failure;
  const std::unique_ptr<ifaddrs, decltype(&::freeifaddrs)> owner{first, ::freeifaddrs};
  std::vector<machine_address> all;
  for (const auto* i = first; i != nullptr; i = i->ifa_next) {
    if (i->ifa_addr == nullptr || i->ifa_netmask == nullptr || (i->ifa_flags & IFF_UP) == 0) continue;
    const auto family = i->ifa_addr->sa_family;
    if (family != AF_INET && family != AF_INET6) continue;
    const auto size = family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6);
    const unsigned usable = family == AF_INET ? IFF_MULTICAST | IFF_LOOPBACK : IFF_MULTICAST;
    auto& a = all.emplace_back(
        machine_address{numeric_host(i->ifa_addr, size), ::if_nametoindex(i->ifa_name), (i->ifa_flags & usable) != 0});
    std::memcpy(&a.address, i->ifa_addr, size);
    std::memcpy(&a.mask, i->ifa_netmask, size);
  }
  return all;
}

bool is_in_own_network(const std::string& host, const std::vector<machine_address>& own) {
  const auto family = host.find(':') == std::string::npos ? AF_INET : AF_INET6;
  ip_bytes other{};
  if (::inet_pton(family, host.substr(0, host.find('%')).c_str(), other.data()) != 1) return false;
  return std::any_of(own.begin(), own.end(), [&](const machine_address& a) {
    const auto address = bytes_of_ip(a.address, family), mask = bytes_of_ip(a.mask, family);
    for (std::size_t i = 0; i < mask.size(); ++i)
      if (((address.at(i) ^ other.at(i)) & mask.at(i)) != 0) return false;
    return a.family() == family;
  });
}

} // namespace hanse::internal
