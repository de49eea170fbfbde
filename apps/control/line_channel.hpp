// Text lines over local stream sockets, with limits on length and time. Linux only: SO_PEERCRED, eventfd.
#pragma once

#include "hanse/control/tasks/tasks.hpp"
#include "hanse/crypto/error.hpp"
#include "hanse/text/unique_fd.hpp"

#include <filesystem>
#include <map>
#include <optional>

namespace hanse::app {

/// The longest path that fits a socket address.
inline constexpr std::size_t socket_path_max = 107;

/// Listens at `path`, a socket of mode 0600. Its directory is created with mode 0700, or must have it. A socket left
/// over from a node that died is replaced. Errors: `already_exists` (another process listens), `too_long`,
/// `bad_permissions`, `io_error`.
expected<unique_fd> listen_local(const std::filesystem::path& path);

/// Connects to `path`. Errors: `not_found`, `unreachable` (no process listens), `permission_denied`, `too_long`,
/// `io_error`.
expected<unique_fd> connect_local(const std::filesystem::path& path);

/// Whether the process at the far end runs as this user or as root.
bool peer_is_owner(int socket) noexcept;

/// Waits until `fd` is readable, which for a pidfd means that its process has ended. Returns false at `deadline`.
bool await_readable(int fd, steady_time deadline) noexcept;
bool await_poll(int fd, short events, steady_time deadline) noexcept; ///< the same for any events of poll(2)

/// An event that several threads can poll for. It stays set. A thread that sees it also sees earlier writes.
class stop_event {
public:
  stop_event();
  void set() noexcept; ///< async-signal-safe
  bool is_set() const noexcept { return set_; }
  int fd() const noexcept { return fd_.get(); }

  /// Waits for the event. Returns false at `deadline`.
  bool wait_until(steady_time deadline) const noexcept;

private:
  unique_fd fd_;
  std::atomic<bool> set_ = false; ///< orders memory accesses, which a file descriptor alone does not
};

/// Waits in real time until `socket` may have `events`, which is POLLIN or POLLOUT. `stop` may be null. A fiber of a
/// loop notices `stop` only when it is woken. Errors: `timed_out`, `cancelled`, `io_error`.
expected<unit> await_socket(int socket, short events, const stop_event* stop, steady_time deadline);

/// Reads and writes lines on a socket. One thread may read while another one writes.
class line_channel {
public:
  /// `stop` may be null; it must outlive the channel.
  line_channel(unique_fd socket, std::size_t line_max, const stop_event* stop);

  /// Returns the next line without its end. Errors: `too_long`, `timed_out`, `link_closed`, `cancelled`, `io_error`.
  expected<std::string> read_line(steady_time deadline);

  /// Writes `line` and a line end. Errors: `timed_out`, `link_closed`, `cancelled`, `io_error`.
  expected<unit> write_line(std::string line, steady_time deadline);

private:
  unique_fd socket_;
  std::size_t line_max_;
  const stop_event* stop_;
  std::string buffer_;
  std::size_t scanned_ = 0;
};

} // namespace hanse::app
