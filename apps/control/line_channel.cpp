// Non-blocking local sockets. Each wait also ends when the stop event is set.
#include "hanse/control/line_channel.hpp"

#include "hanse/control/tasks/fiber_loop.hpp"
#include "hanse/text/text_file.hpp"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <utility>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;
using namespace std::chrono_literals;

expected<sockaddr_un> address_of(const fs::path& path) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  auto text = path.string();
  if (text.empty() || text.size() > socket_path_max)
    return error{errc::too_long, text + ": a socket's path has 1 to " + std::to_string(socket_path_max) + " bytes"};
  std::memcpy(address.sun_path, text.data(), text.size());
  return address;
}

int poll_timeout(steady_time deadline) {
  auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - std::chrono::steady_clock::now());
  return static_cast<int>(std::clamp<std::chrono::milliseconds::rep>(left.count(), 0, 3'600'000));
}

expected<unique_fd> new_socket(const fs::path& path) {
  unique_fd fd{::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0)};
  if (!fd) return io_failure(path, errno);
  return fd;
}

/// Removes the line that ends at `end` from `buffer`. A long line takes the buffer's memory along, so that it is not
/// copied, and that memory is freed with it.
std::string take_line(std::string& buffer, std::size_t end) {
  constexpr std::size_t copied_size_max = 1 << 20;
  if (end <= copied_size_max) {
    auto line = buffer.substr(0, end);
    buffer.erase(0, end + 1);
    return line;
  }
  auto line = std::exchange(buffer, buffer.substr(end + 1));
  line.resize(end);
  return line;
}

} // namespace

expected<unique_fd> connect_local(const fs::path& path) {
  HANSE_TRY(auto address, address_of(path));
  HANSE_TRY(auto fd, new_socket(path));
  if (::connect(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0) return fd;
  if (errno == ECONNREFUSED) return error{errc::unreachable, path.string() + ": nobody listens there"};
  // A local connect that would block means that the backlog is full: a process listens but does not accept.
  if (errno == EAGAIN) return error{errc::timed_out, path.string() + ": the node does not accept connections"};
  return io_failure(path, errno);
}

expected<unique_fd> listen_local(const fs::path& path) {
  HANSE_TRY(auto address, address_of(path));
  HANSE_CHECK(make_private_directory(path.has_parent_path() ? path.parent_path() : fs::path{"."}));
  if (std::error_code unknown; fs::exists(path, unknown) && !fs::is_socket(path, unknown))
    return error{errc::already_exists, path.string() + " exists and is no socket"};
  auto other = connect_local(path);
  if (other || other.error() == errc::timed_out)
    return error{errc::already_exists, path.string() + ": another program answers at this socket"};
  if (other.error() == errc::unreachable)
    ::unlink(path.c_str());
  else if (other.error() != errc::not_found)
    return other.error();
  HANSE_TRY(auto fd, new_socket(path));
  if (::bind(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) {
    if (errno != EOPNOTSUPP && errno != EPERM) return io_failure(path, errno);
    return error{errc::bad_config, path.string() + ": this file system cannot hold sockets; " +
                                       "choose a local disk for control_socket or data_dir"};
  }
  if (::chmod(path.c_str(), 0600) != 0 || ::listen(fd.get(), SOMAXCONN) != 0) return io_failure(path, errno);
  return fd;
}

bool peer_is_owner(int socket) noexcept {
  ucred peer{};
  socklen_t size = sizeof peer;
  if (::getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0) return false;
  return peer.uid == ::geteuid() || peer.uid == 0;
}

stop_event::stop_event() : fd_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {}

void stop_event::set() noexcept {
  set_ = true;
  const std::uint64_t one = 1;
  [[maybe_unused]] auto n = ::write(fd_.get(), &one, sizeof one); // can only fail when it is set already
}

bool stop_event::wait_until(steady_time deadline) const noexcept {
  if (auto* time = virtual_time::current()) return time->wait([this] { return is_set(); }, deadline);
  return await_readable(fd_.get(), deadline) && set_;
}

bool await_readable(int fd, steady_time deadline) noexcept {
  return await_poll(fd, POLLIN, deadline);
}

bool await_poll(int fd, short events, steady_time deadline) noexcept {
  pollfd entry{fd, events, 0};
  if (auto* time = virtual_time::current()) return time->wait([&] { return ::poll(&entry, 1, 0) > 0; }, deadline);
  while (true) {
    const auto n = ::poll(&entry, 1, poll_timeout(deadline));
    if (n >= 0 || errno != EINTR) return n > 0;
  }
}

line_channel::line_channel(unique_fd socket, std::size_t line_max, const stop_event* stop)
    : socket_(std::move(socket)), line_max_(line_max), stop_(stop) {}

expected<unit> await_socket(int socket, short events, const stop_event* stop, steady_time deadline) {
  if (auto* loop = fiber_loop::current(); loop && steady_now() < deadline) {
    if (!stop || !stop->is_set()) HANSE_CHECK(loop->pause_for(socket, events, deadline));
    return stop && stop->is_set() ? error{errc::cancelled} : ok();
  }
  pollfd entries[2] = {{socket, events, 0}, {stop ? stop->fd() : -1, POLLIN, 0}};
  while (true) {
    auto n = ::poll(entries, 2, poll_timeout(deadline));
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return error{errc::io_error, std::strerror(errno)};
    if (entries[1].revents != 0) return errc::cancelled;
    if (n == 0) return errc::timed_out;
    return ok();
  }
}

expected<std::string> line_channel::read_line(steady_time deadline) {
  while (true) {
    if (auto end = buffer_.find('\n', scanned_); end != std::string::npos && end <= line_max_) {
      auto line = take_line(buffer_, end);
      scanned_ = 0;
      return line;
    }
    scanned_ = buffer_.size();
    if (buffer_.size() > line_max_) return error{errc::too_long, "a line over " + std::to_string(line_max_) + " bytes"};
    HANSE_CHECK(await_socket(socket_.get(), POLLIN, stop_, deadline));
    char chunk[65536];
    auto n = ::read(socket_.get(), chunk, sizeof chunk); // not recv, because it may be a pipe
    if (n < 0 && (errno == EINTR || errno == EAGAIN)) continue;
    if (n == 0 || (n < 0 && errno == ECONNRESET)) return errc::link_closed;
    if (n < 0) return error{errc::io_error, std::strerror(errno)};
    buffer_.append(chunk, static_cast<std::size_t>(n));
  }
}

expected<unit> line_channel::write_line(std::string line, steady_time deadline) {
  line += '\n';
  std::string_view rest = line;
  while (!rest.empty()) {
    auto n = ::send(socket_.get(), rest.data(), rest.size(), MSG_NOSIGNAL);
    if (n < 0 && errno == ENOTSOCK) n = ::write(socket_.get(), rest.data(), rest.size()); // a pipe
    if (n > 0) {
      rest.remove_prefix(static_cast<std::size_t>(n));
      continue;
    }
    if (n < 0 && errno == EINTR) continue;
    if (n < 0 && (errno == EPIPE || errno == ECONNRESET)) return errc::link_closed;
    if (n < 0 && errno != EAGAIN) return error{errc::io_error, std::strerror(errno)};
    HANSE_CHECK(await_socket(socket_.get(), POLLOUT, stop_, deadline));
  }
  return ok();
}

} // namespace hanse::app
