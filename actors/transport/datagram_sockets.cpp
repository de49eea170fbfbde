#include "hanse/actors/transport/datagram_sockets.hpp"

#include "hanse/transport/pool/address.hpp"
#include "hanse/transport/pool/selection.hpp"

#include <arpa/inet.h>
#include <cstring>
#include <netdb.h>
#include <sys/socket.h>

namespace hanse {

namespace {

constexpr std::size_t read_max = 2048; // larger than any valid datagram

/// Reads the next datagram, if there is one.
void read_from(int fd, const datagram_sockets::taker& take) {
  std::array<std::byte, read_max> buffer;
  sockaddr_storage from{};
  socklen_t size = sizeof from;
  const auto got = ::recvfrom(fd, buffer.data(), buffer.size(), 0, reinterpret_cast<sockaddr*>(&from), &size);
  if (got <= 0) return; // nothing, or an ICMP error of an earlier datagram
  const auto* address = reinterpret_cast<const std::byte*>(&from);
  take(bytes(address, address + size), bytes(buffer.begin(), buffer.begin() + got));
}

error failure(const std::string& what) {
  const int number = errno;
  const auto code = number == EADDRINUSE ? errc::already_exists
                    : number == EACCES   ? errc::permission_denied
                                         : errc::io_error;
  return {code, what + ": " + std::strerror(number)};
}

} // namespace

expected<std::unique_ptr<datagram_sockets>> datagram_sockets::open(const std::vector<std::string>& listen) {
  std::unique_ptr<datagram_sockets> made{new datagram_sockets};
  for (const auto& text : listen) {
    HANSE_TRY(auto address, parse_transport_address(text));
    if (address.scheme != "dtls") return error{errc::bad_config, text + " is no dtls:// address"};
    HANSE_CHECK(made->add(address.host, address.port));
    address.port = local_port(made->sockets_.back().fd);
    made->addresses_.push_back(to_string(address));
  }
  for (const auto* any : {"0.0.0.0", "::"}) { // for dialling; a machine without IPv6 has one socket
    const int family = std::strchr(any, ':') ? AF_INET6 : AF_INET;
    const auto same = [family](const socket_entry& s) { return s.family == family; };
    if (std::none_of(made->sockets_.begin(), made->sockets_.end(), same)) (void)made->add(any, 0);
  }
  if (made->sockets_.empty()) return error{errc::io_error, "no UDP socket"};
  return made;
}

expected<unit> datagram_sockets::add(const std::string& host, std::uint16_t port) {
  const auto found = look_up(host, port, SOCK_DGRAM, true);
  if (!found) return error{errc::bad_config, found.error().detail};
  const auto* first = found->get();
  for (const auto& s : sockets_)
    if (s.family == first->ai_family) return error{errc::bad_config, "one dtls:// address of each family"};
  socket_fd fd{::socket(first->ai_family, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0)};
  if (fd.get() < 0) return failure("socket");
  const int yes = 1;
  if (first->ai_family == AF_INET6) (void)::setsockopt(fd.get(), IPPROTO_IPV6, IPV6_V6ONLY, &yes, sizeof yes);
  if (::bind(fd.get(), first->ai_addr, first->ai_addrlen) != 0)
    return failure("dtls://" + host + ":" + std::to_string(port));
  sockets_.push_back({first->ai_family, std::move(fd)});
  return ok();
}

void datagram_sockets::read(taker take) {
  for (const auto& s : sockets_) {
    const auto fd = s.fd.get();
    const auto id = poller_.add(fd, [this, fd, take](std::uint64_t me) {
      read_from(fd, take);
      poller_.wait(me, fd, true, false);
    });
    poller_.wait(id, fd, true, false);
  }
}

bool datagram_sockets::send(byte_view to, byte_view datagram) {
  sockaddr_storage address{};
  if (to.size() > sizeof address) return false;
  std::memcpy(&address, to.data(), to.size());
  for (const auto& s : sockets_) {
    if (s.family != address.ss_family) continue;
    (void)::sendto(s.fd.get(), datagram.data(), datagram.size(), MSG_NOSIGNAL,
                   reinterpret_cast<const sockaddr*>(&address), static_cast<socklen_t>(to.size()));
    return true;
  }
  return false;
}

expected<std::vector<bytes>> resolve_datagram_host(const std::string& host, std::uint16_t port, bool private_allowed) {
  HANSE_TRY(const auto found, look_up(host, port, SOCK_DGRAM, false));
  std::vector<bytes> out;
  error why{errc::not_found, host};
  for (const auto* a = found.get(); a; a = a->ai_next) {
    if (auto fine = check_resolved(numeric_host(a->ai_addr, a->ai_addrlen), private_allowed); !fine) {
      why = fine.error();
      continue;
    }
    const auto* data = reinterpret_cast<const std::byte*>(a->ai_addr);
    out.emplace_back(data, data + a->ai_addrlen);
  }
  if (out.empty()) return why;
  return out;
}

} // namespace hanse
