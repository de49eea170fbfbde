// A connection for one short exchange, in a thread that may wait.
#pragma once

#include "hanse/actors/sockets/sockets.hpp"
#include "hanse/crypto/bytes.hpp"

#include <poll.h>
#include <sys/socket.h>

#include <chrono>
#include <cstring>

namespace hanse::internal {

/// Errors: `timed_out` once the whole exchange has taken too long, `cancelled`, `link_closed`.
class blocking_socket {
public:
  /// While it waits, it calls `cancelled` regularly, if that is set.
  blocking_socket(socket_fd socket, std::chrono::milliseconds timeout, std::function<bool()> cancelled = {})
      : socket_(std::move(socket)), deadline_(std::chrono::steady_clock::now() + timeout),
        cancelled_(std::move(cancelled)) {}

  /// Returns at least one byte.
  expected<bytes> read() const {
    bytes arrived(4096);
    HANSE_TRY(const auto size,
              when_ready(POLLIN, [&] { return recv(socket_.get(), arrived.data(), arrived.size(), MSG_DONTWAIT); }));
    arrived.resize(size);
    return arrived;
  }

  expected<unit> write(byte_view data) const {
    while (!data.empty()) {
      HANSE_TRY(const auto size, when_ready(POLLOUT, [&] {
                  return send(socket_.get(), data.data(), data.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
                }));
      data = data.subspan(size);
    }
    return ok();
  }

private:
  static constexpr int cancel_check_ms = 50; ///< larger: a stop takes longer

  expected<std::size_t> when_ready(short event, const auto& transfer) const {
    while (true) {
      const auto left_ms = (deadline_ - std::chrono::steady_clock::now()) / std::chrono::milliseconds{1};
      if (left_ms <= 0) return error{errc::timed_out, "the other side is silent"};
      const auto size = transfer();
      if (size > 0) return static_cast<std::size_t>(size);
      if (size == 0) return error{errc::link_closed, "the other side has closed the connection"};
      if (errno != EAGAIN && errno != EINTR) return error{errc::link_closed, std::strerror(errno)};
      if (cancelled_ && cancelled_()) return error{errc::cancelled, "the node stops"};
      pollfd wanted{socket_.get(), event, 0};
      poll(&wanted, 1, std::min(static_cast<int>(left_ms), cancel_check_ms));
    }
  }

  socket_fd socket_;
  std::chrono::steady_clock::time_point deadline_;
  std::function<bool()> cancelled_;
};

} // namespace hanse::internal
