// Opens stream sockets, TCP and unix: listens, accepts and connects. Connecting and name lookup block, so detached
// actors do that. stream_socket.hpp reads and writes.
#pragma once

#include "hanse/crypto/error.hpp"

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

struct addrinfo;
struct sockaddr;

namespace hanse {

/// An open descriptor that closes itself unless it is released.
class socket_fd {
public:
  socket_fd() = default;
  explicit socket_fd(int fd) : fd_(fd) {}
  socket_fd(socket_fd&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  socket_fd& operator=(socket_fd&& other) noexcept {
    std::swap(fd_, other.fd_);
    return *this;
  }
  ~socket_fd();
  int get() const noexcept { return fd_; }
  int release() noexcept { return std::exchange(fd_, -1); }

private:
  int fd_ = -1;
};

/// Listens on a TCP port; port 0 takes a free one. `host` is a numeric address or a name. Errors: `bad_config` (host),
/// `already_exists` (port in use), `permission_denied`, `io_error`. "::" takes IPv4, too, unless `ipv6_only` is set.
expected<socket_fd> listen_tcp(const std::string& host, std::uint16_t port, bool ipv6_only = false);

/// Whether a listener takes connections over IPv4 at this port.
bool takes_ipv4(const socket_fd& listener, std::uint16_t port);

/// The address that an IP socket is bound to, as text without its port.
std::string local_host(const socket_fd& fd);

/// Listens on a unix socket, 0600. Replaces a socket file on which nobody listens. Errors: `already_exists` (in use),
/// `bad_config` (path too long), `io_error`.
expected<socket_fd> listen_unix(const std::string& path);

/// Returns the next waiting connection, or nothing. Errors: `io_error`, such as too many open files.
expected<std::optional<socket_fd>> accept_from(const socket_fd& listener);

/// Returns at least one address of a host for sockets of type `kind` (SOCK_STREAM, SOCK_DGRAM). Waits for the name
/// service, unless `cancelled` says to give up. `passive`: addresses to listen on. A link-local IPv6 address without a
/// zone is returned once for each interface that may lead to it. Errors: `not_found`, `cancelled`.
using address_list = std::unique_ptr<addrinfo, void (*)(addrinfo*)>;
expected<address_list> look_up(const std::string& host, std::uint16_t port, int kind, bool passive,
                               const std::function<bool()>& cancelled = {});

/// The port that an IP socket is bound to.
std::uint16_t local_port(const socket_fd& fd);

/// The network from which a connection comes: an IPv4 address, or the first 64 bits of an IPv6 address, which usually
/// belong to one customer. Empty for other sockets.
std::string source_network(const socket_fd& fd);

/// An IP address as text, without its port.
std::string numeric_host(const sockaddr* address, std::size_t size);

/// Connects to the first address of a host that answers, and tries the next one after a quarter of a second (RFC 8305).
/// Blocks for the name lookup and at most `timeout_ms` after the last attempt has begun. `cancelled` is called
/// regularly and ends it early. Does not connect to private addresses behind a name unless `private_allowed`. Errors:
/// `unreachable`, `timed_out`, `not_found`, `cancelled`, those of check_resolved (transport/pool/selection.hpp).
expected<socket_fd> connect_tcp(const std::string& host, std::uint16_t port, int timeout_ms,
                                const std::function<bool()>& cancelled, bool private_allowed);
expected<socket_fd> connect_unix(const std::string& path);

namespace internal {

struct ip_endpoint {
  std::string host; ///< numeric; empty: there is none
  std::uint16_t port = 0;
};

struct tcp_ends {
  ip_endpoint local, remote;
};

/// Returns both ends of a connected socket. They are empty unless it is an IP socket.
tcp_ends ends_of(int fd);

/// Connects to a node that does the same towards this one at the same time. Each NAT takes the other node's packets for
/// answers. `ends.local` is that of an open connection of `connect_tcp`. Also takes a connection from any other port of
/// the remote host. Blocks. Errors: `timed_out`, `cancelled`, `unreachable`, `io_error`.
expected<socket_fd> punch_tcp(const tcp_ends& ends, int timeout_ms, const std::function<bool()>& cancelled);

} // namespace internal

} // namespace hanse
