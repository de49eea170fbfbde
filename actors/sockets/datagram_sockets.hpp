// UDP sockets for dtls://. A thread of their own reads them. CAF 0.18's own datagram servants make an actor for every
// sender, so strangers could exhaust the memory. These sockets remember no senders.
#pragma once

#include "hanse/actors/sockets/stream_socket.hpp"

namespace hanse {

inline constexpr std::size_t datagram_backlog_max = 1'024; ///< datagrams read but not handled; more are dropped

/// One socket for IPv4 and one for IPv6. `send` may be called while the thread reads.
class datagram_sockets {
public:
  /// Takes a datagram with the address of its sender and the IP address that it was sent to, in the formats of the
  /// operating system. `local` is empty at a socket that is only for dialling. Called in the reading thread.
  using taker = std::function<void(bytes from, bytes datagram, bytes local)>;

  /// Binds to an address, at most one for each of IPv4 and IPv6. Returns the actual port.
  /// Errors: `bad_config`, `already_exists` (port in use), `permission_denied`, `io_error`.
  expected<std::uint16_t> listen(const std::string& host, std::uint16_t port);

  /// Gives each family that has no address any free port, for dialling. Error: `io_error`.
  expected<unit> open_others();

  /// Calls `take` for each datagram from now on. Call it once.
  void read(taker take);

  /// Sends a datagram, which may get lost. An answer has to come from the address `local` that the peer has used; if
  /// that is empty, the system chooses. Returns false if there is no socket for that family.
  bool send(byte_view to, byte_view datagram, byte_view local = {});

  /// The same, but returns 0 or the number of the system's error, which is EAFNOSUPPORT without such a socket.
  int try_send(byte_view to, byte_view datagram, byte_view local);

private:
  struct socket_entry {
    int family = 0;
    socket_fd fd;
  };
  std::vector<socket_entry> sockets_;
  socket_poller poller_; ///< its destructor ends the thread, so it comes before the sockets close
};

/// Returns the addresses of a host in the format of `send`. Waits for the name service. Private addresses are refused
/// unless `private_allowed`. Errors: `not_found`, `cancelled`, those of check_resolved (transport/pool/selection.hpp).
expected<std::vector<bytes>> resolve_datagram_host(const std::string& host, std::uint16_t port, bool private_allowed,
                                                   const std::function<bool()>& cancelled = {});

} // namespace hanse
