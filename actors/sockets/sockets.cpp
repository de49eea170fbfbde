// TCP_NODELAY is set everywhere, because frames are collected already.
#include "hanse/actors/sockets/sockets.hpp"

#include "hanse/actors/sockets/internal/link_local.hpp"
#include "hanse/transport/pool/selection.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <future>
#include <memory>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <thread>
#include <unistd.h>
#include <vector>

namespace hanse {

namespace {

constexpr int backlog = 256;
constexpr int cancel_slice_ms = 50;                     ///< how often a waiting connect checks whether it is cancelled
constexpr std::chrono::milliseconds attempt_delay{250}; ///< before the next address is tried; RFC 8305, section 5

error system_error(errc code, const std::string& doing) {
  return {code, doing + ": " + std::strerror(errno)};
}

/// Makes frames leave at once, and limits the bytes in the system, where no message can overtake.
void set_no_delay(int fd) {
  int on = 1;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
#ifdef TCP_NOTSENT_LOWAT
  int unsent_max = 64 * 1024;
  setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent_max, sizeof unsent_max);
#endif
}

expected<sockaddr_un> unix_address(const std::string& path) {
  sockaddr_un a{};
  a.sun_family = AF_UNIX;
  if (path.size() >= sizeof a.sun_path)
    return error{errc::bad_config, "the path of a unix socket has at most 107 characters: " + path};
  std::memcpy(a.sun_path, path.data(), path.size());
  return a;
}

expected<address_list> resolve_now(const std::string& host, std::uint16_t port, int kind, int flags) {
  addrinfo hints{};
  hints.ai_socktype = kind;
  hints.ai_flags = AI_NUMERICSERV | flags;
  addrinfo* found = nullptr;
  if (auto status = getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &found); status != 0)
    return error{errc::not_found, "cannot resolve " + host + ": " + gai_strerror(status)};
  return address_list{found, [](addrinfo* list) { freeaddrinfo(list); }};
}

/// Orders addresses so that IPv4 and IPv6 take turns, because one of the two may be filtered as a whole.
void alternate_families(std::vector<const addrinfo*>& addresses) {
  for (auto i = addresses.begin(); i != addresses.end(); ++i) {
    const auto other = std::find_if(i, addresses.end(), [i](auto* a) { return a->ai_family != (*i)->ai_family; });
    if (other != addresses.end()) std::rotate(i + 1, other, other + 1);
  }
}

/// Opens a socket whose port this user's other sockets may have, too. Hole punching needs that. `from` may be null.
expected<socket_fd> open_sharing_port(int family, const addrinfo* from) {
  socket_fd fd{::socket(family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0)};
  if (fd.get() < 0) return system_error(errc::io_error, "socket");
  set_no_delay(fd.get());
  const int on = 1;
  setsockopt(fd.get(), SOL_SOCKET, SO_REUSEPORT, &on, sizeof on);
  if (from && ::bind(fd.get(), from->ai_addr, from->ai_addrlen) != 0) return system_error(errc::io_error, "bind");
  return fd;
}

/// Returns 0 if a socket that has finished connecting is connected, and otherwise the number of its error.
int connect_result(const socket_fd& fd) {
  int result = 0;
  socklen_t size = sizeof result;
  return ::getsockopt(fd.get(), SOL_SOCKET, SO_ERROR, &result, &size) == 0 ? result : errno;
}

/// `get` is getsockname or getpeername. An IPv4 address within an IPv6 address counts as IPv4.
internal::ip_endpoint endpoint_of(int fd, int (*get)(int, sockaddr*, socklen_t*)) {
  sockaddr_storage a{};
  socklen_t size = sizeof a;
  if (get(fd, reinterpret_cast<sockaddr*>(&a), &size) != 0) return {};
  if (a.ss_family != AF_INET && a.ss_family != AF_INET6) return {};
  auto host = numeric_host(reinterpret_cast<sockaddr*>(&a), size);
  if (a.ss_family == AF_INET) return {std::move(host), ntohs(reinterpret_cast<sockaddr_in&>(a).sin_port)};
  const auto& v6 = reinterpret_cast<sockaddr_in6&>(a);
  if (IN6_IS_ADDR_V4MAPPED(&v6.sin6_addr)) host.erase(0, host.rfind(':') + 1);
  return {std::move(host), ntohs(v6.sin6_port)};
}

expected<socket_fd> begin_connecting(const addrinfo& to, const addrinfo* from = nullptr) {
  HANSE_TRY(auto fd, open_sharing_port(to.ai_family, from));
  if (::connect(fd.get(), to.ai_addr, to.ai_addrlen) != 0 && errno != EINPROGRESS)
    return system_error(errc::unreachable, "connect");
  return fd;
}

/// Returns the first connection that is made. `failure` is the error if there is no address.
expected<socket_fd> connect_to_first(const std::vector<const addrinfo*>& addresses, int timeout_ms,
                                     const std::function<bool()>& cancelled, error failure) {
  using clock = std::chrono::steady_clock;
  std::vector<socket_fd> attempts;
  clock::time_point next_at{}, deadline{};
  for (auto next = addresses.begin(); next != addresses.end() || !attempts.empty();) {
    if (next != addresses.end() && (attempts.empty() || clock::now() >= next_at)) {
      auto fd = begin_connecting(**next++);
      if (!fd) {
        failure = fd.error();
        continue;
      }
      attempts.push_back(*std::move(fd));
      next_at = clock::now() + attempt_delay;
      deadline = clock::now() + std::chrono::milliseconds{timeout_ms};
    }
    std::vector<pollfd> waiting;
    for (const auto& fd : attempts) waiting.push_back({fd.get(), POLLOUT, 0});
    if (::poll(waiting.data(), waiting.size(), cancel_slice_ms) <= 0) {
      if (cancelled()) return error{errc::cancelled, "connect"};
      if (next == addresses.end() && clock::now() >= deadline) return error{errc::timed_out, "connect: no answer"};
      continue;
    }
    const auto ended = attempts.begin() + (std::ranges::find_if(waiting, &pollfd::revents) - waiting.begin());
    const int result = connect_result(*ended);
    if (result == 0) return std::move(*ended);
    failure = {errc::unreachable, std::string{"connect: "} + std::strerror(result)};
    attempts.erase(ended);
    next_at = {};
  }
  return failure;
}

} // namespace

socket_fd::~socket_fd() {
  if (fd_ >= 0) ::close(fd_);
}

expected<address_list> look_up(const std::string& host, std::uint16_t port, int kind, bool passive,
                               const std::function<bool()>& cancelled) {
  if (internal::is_link_local_ipv6(host)) return internal::look_up_link_local(host, port, kind, passive);
  const int flags = passive ? AI_PASSIVE : 0;
  if (!cancelled || classify_ip(host)) return resolve_now(host, port, kind, flags);
  // Nothing interrupts getaddrinfo, so it gets a thread that may be left behind.
  std::packaged_task<expected<address_list>()> resolving{[=] { return resolve_now(host, port, kind, flags); }};
  auto found = resolving.get_future();
  std::thread{std::move(resolving)}.detach();
  while (found.wait_for(std::chrono::milliseconds{cancel_slice_ms}) != std::future_status::ready)
    if (cancelled()) return error{errc::cancelled, "resolve " + host};
  return found.get();
}

expected<socket_fd> listen_tcp(const std::string& host, std::uint16_t port, bool ipv6_only) {
  auto addresses = look_up(host, port, SOCK_STREAM, true);
  if (!addresses) return error{errc::bad_config, addresses.error().detail};
  auto& a = **addresses;
  socket_fd fd{::socket(a.ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0)};
  if (fd.get() < 0) return system_error(errc::io_error, "socket");
  int on = 1;
  setsockopt(fd.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  const int refuses_ipv4 = ipv6_only ? 1 : 0; // the system's default follows net.ipv6.bindv6only
  if (a.ai_family == AF_INET6) setsockopt(fd.get(), IPPROTO_IPV6, IPV6_V6ONLY, &refuses_ipv4, sizeof refuses_ipv4);
  set_no_delay(fd.get()); // accepted sockets inherit it
  auto where = host + ":" + std::to_string(port);
  if (::bind(fd.get(), a.ai_addr, a.ai_addrlen) != 0) {
    if (errno == EADDRINUSE)
      return error{errc::already_exists, where + " is in use; choose another port, or 0 for a free one"};
    return system_error(errno == EACCES ? errc::permission_denied : errc::io_error, "bind " + where);
  }
  if (::listen(fd.get(), backlog) != 0) return system_error(errc::io_error, "listen on " + where);
  return fd;
}

expected<socket_fd> listen_unix(const std::string& path) {
  HANSE_TRY(auto address, unix_address(path));
  auto* to = reinterpret_cast<const sockaddr*>(&address);
  if (struct stat s{}; ::lstat(path.c_str(), &s) == 0) {
    if (!S_ISSOCK(s.st_mode)) return error{errc::already_exists, path + " exists and is no socket"};
    if (connect_unix(path)) return error{errc::already_exists, "somebody listens on " + path + " already"};
    ::unlink(path.c_str());
  }
  socket_fd fd{::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0)};
  if (fd.get() < 0) return system_error(errc::io_error, "socket");
  const bool is_private = ::fchmod(fd.get(), 0600) == 0;
  if (::bind(fd.get(), to, sizeof address) != 0) return system_error(errc::io_error, "bind " + path);
  if (::chmod(path.c_str(), 0600) != 0 && !is_private) return system_error(errc::io_error, "chmod " + path);
  if (::listen(fd.get(), backlog) != 0) return system_error(errc::io_error, "listen on " + path);
  return fd;
}

expected<std::optional<socket_fd>> accept_from(const socket_fd& listener) {
  for (;;) {
    const int fd = ::accept4(listener.get(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd >= 0) return std::optional{socket_fd{fd}};
    if (errno == EAGAIN) return std::optional<socket_fd>{};
    if (errno == EMFILE)
      return error{errc::io_error, "accept: Too many open files; raise ulimit -n, or LimitNOFILE= of the service"};
    if (errno != EINTR && errno != ECONNABORTED && errno != EPROTO) return system_error(errc::io_error, "accept");
  }
}

std::uint16_t local_port(const socket_fd& fd) {
  return endpoint_of(fd.get(), ::getsockname).port;
}

std::string local_host(const socket_fd& fd) {
  sockaddr_storage a{};
  socklen_t size = sizeof a;
  if (getsockname(fd.get(), reinterpret_cast<sockaddr*>(&a), &size) != 0) return {};
  return numeric_host(reinterpret_cast<sockaddr*>(&a), size);
}

bool takes_ipv4(const socket_fd& listener, std::uint16_t port) {
  if (port == 0 || local_port(listener) != port) return false;
  int ipv6_only = 0; // binding to a single IPv6 address sets it, and an IPv4 socket has no such option
  socklen_t size = sizeof ipv6_only;
  return getsockopt(listener.get(), IPPROTO_IPV6, IPV6_V6ONLY, &ipv6_only, &size) != 0 || ipv6_only == 0;
}

std::string source_network(const socket_fd& fd) {
  sockaddr_storage a{};
  socklen_t size = sizeof a;
  if (getpeername(fd.get(), reinterpret_cast<sockaddr*>(&a), &size) != 0) return {};
  const auto first_bytes = [](const auto& ip, std::size_t from, std::size_t count) {
    return std::string{reinterpret_cast<const char*>(&ip) + from, count};
  };
  if (a.ss_family == AF_INET) return first_bytes(reinterpret_cast<sockaddr_in&>(a).sin_addr, 0, 4);
  if (a.ss_family != AF_INET6) return {};
  const auto& ip = reinterpret_cast<sockaddr_in6&>(a).sin6_addr;
  return IN6_IS_ADDR_V4MAPPED(&ip) ? first_bytes(ip, 12, 4) : first_bytes(ip, 0, 8);
}

std::string numeric_host(const sockaddr* address, std::size_t size) {
  char host[NI_MAXHOST];
  if (getnameinfo(address, static_cast<socklen_t>(size), host, sizeof host, nullptr, 0, NI_NUMERICHOST) != 0) return {};
  return host;
}

expected<socket_fd> connect_tcp(const std::string& host, std::uint16_t port, int timeout_ms,
                                const std::function<bool()>& cancelled, bool private_allowed) {
  HANSE_TRY(const auto found, look_up(host, port, SOCK_STREAM, false, cancelled));
  error refusal{errc::unreachable, "no address"};
  std::vector<const addrinfo*> addresses;
  for (const auto* a = found.get(); a != nullptr; a = a->ai_next) {
    if (const auto fine = check_resolved(numeric_host(a->ai_addr, a->ai_addrlen), private_allowed))
      addresses.push_back(a);
    else
      refusal = fine.error();
  }
  alternate_families(addresses);
  auto fd = connect_to_first(addresses, timeout_ms, cancelled, std::move(refusal));
  if (fd) return fd;
  return error{fd.code(), fd.error().detail + " (" + host + ":" + std::to_string(port) + ")"};
}

expected<socket_fd> connect_unix(const std::string& path) {
  HANSE_TRY(auto address, unix_address(path));
  socket_fd fd{::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0)};
  if (fd.get() < 0) return system_error(errc::io_error, "socket");
  if (::connect(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
    return system_error(errc::unreachable, "connect " + path);
  return fd;
}

internal::tcp_ends internal::ends_of(int fd) {
  return {endpoint_of(fd, ::getsockname), endpoint_of(fd, ::getpeername)};
}

expected<socket_fd> internal::punch_tcp(const tcp_ends& ends, int timeout_ms, const std::function<bool()>& cancelled) {
  using clock = std::chrono::steady_clock;
  HANSE_TRY(const auto from, resolve_now(ends.local.host, ends.local.port, SOCK_STREAM, AI_NUMERICHOST));
  HANSE_TRY(const auto to, resolve_now(ends.remote.host, ends.remote.port, SOCK_STREAM, AI_NUMERICHOST));
  if (from->ai_family != to->ai_family) return error{errc::unreachable, "one node uses IPv4, and the other IPv6"};
  HANSE_TRY(const auto listener, open_sharing_port(from->ai_family, from.get()));
  if (::listen(listener.get(), backlog) != 0) return system_error(errc::io_error, "listen");
  const auto deadline = clock::now() + std::chrono::milliseconds{timeout_ms};
  socket_fd attempt;
  for (clock::time_point next_at{}; clock::now() < deadline;) {
    if (cancelled()) return error{errc::cancelled, "connect"};
    if (attempt.get() < 0 && clock::now() >= next_at) { // a router may refuse the packets that come too early
      if (auto fd = begin_connecting(*to, from.get())) attempt = *std::move(fd);
      next_at = clock::now() + attempt_delay;
    }
    std::array<pollfd, 2> waiting{{{attempt.get(), POLLOUT, 0}, {listener.get(), POLLIN, 0}}};
    if (::poll(waiting.data(), waiting.size(), cancel_slice_ms) <= 0) continue;
    if (waiting[0].revents != 0) {
      if (connect_result(attempt) == 0) return attempt;
      attempt = socket_fd{};
    }
    HANSE_TRY(auto accepted, accept_from(listener));
    if (accepted && ends_of(accepted->get()).remote.host == ends.remote.host) return std::move(*accepted);
  }
  return error{errc::timed_out, "a NAT or a firewall allows no direct link"};
}

} // namespace hanse
