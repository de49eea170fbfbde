// See internal/link_local.hpp.
#include "hanse/actors/sockets/internal/link_local.hpp"

#include <arpa/inet.h>
#include <cerrno>
#include <charconv>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>
#include <set>
#include <system_error>

namespace hanse::internal {

namespace {

using interface_numbers = std::set<unsigned>;

/// A zone is the name or the number of an interface.
expected<interface_numbers> interface_of_zone(const std::string& zone) {
  auto number = ::if_nametoindex(zone.c_str());
  const auto* end = zone.data() + zone.size();
  if (number == 0 && std::from_chars(zone.data(), end, number).ptr != end) number = 0;
  if (char name[IF_NAMESIZE]; ::if_indextoname(number, name) != nullptr) return interface_numbers{number};
  return error{errc::not_found, "this machine has no network interface " + zone + "; ip link lists them"};
}

/// Returns the interfaces that are up and have the address `wanted`. If that is null, any link-local address counts.
expected<interface_numbers> interfaces_having(const in6_addr* wanted) {
  ifaddrs* first = nullptr;
  if (::getifaddrs(&first) != 0)
    return error{errc::not_found, "cannot list the network interfaces: " + std::generic_category().message(errno)};
  const std::unique_ptr<ifaddrs, decltype(&::freeifaddrs)> owner{first, ::freeifaddrs};
  interface_numbers found;
  for (const auto* i = first; i != nullptr; i = i->ifa_next) {
    if (i->ifa_addr == nullptr || i->ifa_addr->sa_family != AF_INET6 || (i->ifa_flags & IFF_UP) == 0) continue;
    const auto& own = *reinterpret_cast<const sockaddr_in6*>(i->ifa_addr);
    if (wanted ? IN6_ARE_ADDR_EQUAL(&own.sin6_addr, wanted) : IN6_IS_ADDR_LINKLOCAL(&own.sin6_addr))
      found.insert(own.sin6_scope_id);
  }
  return found;
}

/// An entry of an address_list that holds its own address.
struct owned_addrinfo : addrinfo {
  sockaddr_in6 address;
};

void free_owned_addrinfos(addrinfo* next) {
  while (next != nullptr) delete static_cast<owned_addrinfo*>(std::exchange(next, next->ai_next));
}

address_list list_at_interfaces(const sockaddr_in6& address, int kind, const interface_numbers& interfaces) {
  address_list list{nullptr, free_owned_addrinfos};
  for (auto i = interfaces.rbegin(); i != interfaces.rend(); ++i) {
    auto* entry = new owned_addrinfo{{}, address};
    entry->address.sin6_scope_id = *i;
    entry->ai_family = AF_INET6;
    entry->ai_socktype = kind;
    entry->ai_addr = reinterpret_cast<sockaddr*>(&entry->address);
    entry->ai_addrlen = sizeof entry->address;
    entry->ai_next = list.release();
    list.reset(entry);
  }
  return list;
}

} // namespace

expected<address_list> look_up_link_local(const std::string& host, std::uint16_t port, int kind, bool passive) {
  const auto percent = host.find('%');
  sockaddr_in6 address{};
  address.sin6_family = AF_INET6;
  address.sin6_port = htons(port);
  ::inet_pton(AF_INET6, host.substr(0, percent).c_str(), &address.sin6_addr);
  HANSE_TRY(const auto interfaces, percent != std::string::npos
                                       ? interface_of_zone(host.substr(percent + 1))
                                       : interfaces_having(passive ? &address.sin6_addr : nullptr));
  if (interfaces.empty())
    return error{errc::not_found, passive ? "no network interface has the link-local address " + host
                                          : "no network interface has a link-local address, so none leads to " + host};
  if (passive && interfaces.size() > 1)
    return error{errc::not_found, "several network interfaces have the link-local address " + host +
                                      "; name one, as in [" + host + "%eth0]"};
  return list_at_interfaces(address, kind, interfaces);
}

} // namespace hanse::internal
