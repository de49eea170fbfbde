#include "hanse/actors/sockets/datagram_sockets.hpp"

#include "hanse/transport/pool/address.hpp"
#include "hanse/transport/pool/selection.hpp"

#include <arpa/inet.h>
#include <cstddef>
#include <cstring>
#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>

namespace hanse {

namespace {

constexpr std::size_t read_max = 2048; // larger than any valid datagram

/// A datagram for recvmsg and sendmsg, with room for its local address.
struct addressed_datagram {
  addressed_datagram(void* data, std::size_t size) : content{data, size} {
    message.msg_name = &peer;
    message.msg_namelen = sizeof peer;
    message.msg_iov = &content;
    message.msg_iovlen = 1;
    message.msg_control = control;
    message.msg_controllen = sizeof control;
  }
  addressed_datagram(const addressed_datagram&) = delete;

  sockaddr_storage peer{};
  iovec content;
  alignas(cmsghdr) char control[CMSG_SPACE(sizeof(in6_pktinfo))] = {};
  msghdr message{};
};

bytes copy_of(const void* data, std::size_t size) {
  const auto* first = static_cast<const std::byte*>(data);
  return bytes(first, first + size);
}

/// Reads the next datagram, if there is one.
void read_from(int fd, const datagram_sockets::taker& take) {
  std::array<std::byte, read_max> buffer;
  addressed_datagram d{buffer.data(), buffer.size()};
  const auto got = ::recvmsg(fd, &d.message, 0);
  if (got <= 0) return; // nothing, or an ICMP error of an earlier datagram
  bytes local;
  if (const auto* c = CMSG_FIRSTHDR(&d.message); c && c->cmsg_level == IPPROTO_IP)
    local = copy_of(CMSG_DATA(c) + offsetof(in_pktinfo, ipi_spec_dst), sizeof(in_addr));
  else if (c && c->cmsg_level == IPPROTO_IPV6)
    local = copy_of(CMSG_DATA(c) + offsetof(in6_pktinfo, ipi6_addr), sizeof(in6_addr));
  take(copy_of(&d.peer, d.message.msg_namelen), copy_of(buffer.data(), static_cast<std::size_t>(got)),
       std::move(local));
}

/// Makes `local` the source of a datagram, unless it is empty.
void set_source(msghdr& message, byte_view local) {
  const bool is_ipv4 = local.size() == sizeof(in_addr);
  const auto size = is_ipv4 ? sizeof(in_pktinfo) : sizeof(in6_pktinfo);
  message.msg_controllen = is_ipv4 || local.size() == sizeof(in6_addr) ? CMSG_SPACE(size) : 0;
  auto* c = CMSG_FIRSTHDR(&message);
  if (!c) return;
  c->cmsg_level = is_ipv4 ? IPPROTO_IP : IPPROTO_IPV6;
  c->cmsg_type = is_ipv4 ? IP_PKTINFO : IPV6_PKTINFO;
  c->cmsg_len = CMSG_LEN(size);
  const auto offset = is_ipv4 ? offsetof(in_pktinfo, ipi_spec_dst) : offsetof(in6_pktinfo, ipi6_addr);
  std::memcpy(CMSG_DATA(c) + offset, local.data(), local.size());
}

/// Chooses whether the socket tells to which address each datagram was sent.
bool report_destinations(const socket_fd& socket, int family, bool is_on) {
  const int value = is_on ? 1 : 0;
  return family == AF_INET6 ? ::setsockopt(socket.get(), IPPROTO_IPV6, IPV6_RECVPKTINFO, &value, sizeof value) == 0
                            : ::setsockopt(socket.get(), IPPROTO_IP, IP_PKTINFO, &value, sizeof value) == 0;
}

error failure(const std::string& what) {
  const int number = errno;
  const auto code = number == EADDRINUSE ? errc::already_exists
                    : number == EACCES   ? errc::permission_denied
                                         : errc::io_error;
  return {code, what + ": " + std::strerror(number)};
}

} // namespace

expected<unit> datagram_sockets::open_others() {
  for (const auto* any : {"0.0.0.0", "::"}) { // a machine without IPv6 has one socket
    const int family = std::strchr(any, ':') ? AF_INET6 : AF_INET;
    const auto same = [family](const socket_entry& s) { return s.family == family; };
    if (std::any_of(sockets_.begin(), sockets_.end(), same) || !listen(any, 0)) continue;
    if (!report_destinations(sockets_.back().fd, family, false)) return failure("setsockopt");
  }
  if (sockets_.empty()) return error{errc::io_error, "no UDP socket"};
  return ok();
}

expected<std::uint16_t> datagram_sockets::listen(const std::string& host, std::uint16_t port) {
  const auto found = look_up(host, port, SOCK_DGRAM, true);
  if (!found) return error{errc::bad_config, found.error().detail};
  const auto* first = found->get();
  for (const auto& s : sockets_)
    if (s.family == first->ai_family) return error{errc::bad_config, "one dtls:// address of each family"};
  socket_fd fd{::socket(first->ai_family, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0)};
  if (fd.get() < 0) return failure("socket");
  const int yes = 1;
  if (first->ai_family == AF_INET6 && ::setsockopt(fd.get(), IPPROTO_IPV6, IPV6_V6ONLY, &yes, sizeof yes) != 0)
    return failure("setsockopt");
  if (!report_destinations(fd, first->ai_family, true)) return failure("setsockopt");
  if (::bind(fd.get(), first->ai_addr, first->ai_addrlen) != 0)
    return failure("dtls://" + host + ":" + std::to_string(port));
  sockets_.push_back({first->ai_family, std::move(fd)});
  return local_port(sockets_.back().fd);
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

bool datagram_sockets::send(byte_view to, byte_view datagram, byte_view local) {
  return try_send(to, datagram, local) != EAFNOSUPPORT;
}

int datagram_sockets::try_send(byte_view to, byte_view datagram, byte_view local) {
  addressed_datagram d{const_cast<std::byte*>(datagram.data()), datagram.size()};
  if (to.size() > sizeof d.peer) return EAFNOSUPPORT;
  std::memcpy(&d.peer, to.data(), to.size());
  d.message.msg_namelen = static_cast<socklen_t>(to.size());
  set_source(d.message, local);
  for (const auto& s : sockets_) {
    if (s.family != d.peer.ss_family) continue;
    return ::sendmsg(s.fd.get(), &d.message, MSG_NOSIGNAL) < 0 ? errno : 0;
  }
  return EAFNOSUPPORT;
}

expected<std::vector<bytes>> resolve_datagram_host(const std::string& host, std::uint16_t port, bool private_allowed,
                                                   const std::function<bool()>& cancelled) {
  HANSE_TRY(const auto found, look_up(host, port, SOCK_DGRAM, false, cancelled));
  std::vector<bytes> out;
  error why{errc::not_found, host};
  for (const auto* a = found.get(); a; a = a->ai_next) {
    if (auto fine = check_resolved(numeric_host(a->ai_addr, a->ai_addrlen), private_allowed); !fine) {
      why = fine.error();
      continue;
    }
    out.push_back(copy_of(a->ai_addr, a->ai_addrlen));
  }
  if (out.empty()) return why;
  return out;
}

} // namespace hanse
