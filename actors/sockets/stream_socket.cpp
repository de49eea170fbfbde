// Waits are one-shot. A busy owner is not woken, and reads everything at once later.
#include "hanse/actors/sockets/stream_socket.hpp"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <system_error>
#include <unistd.h>

namespace hanse {

namespace {

/// Output memory that an idle socket keeps.
constexpr std::size_t kept_output = 4096;

thread_local int ready_sockets = 0; ///< that the poller of this thread has just found

/// Whether a socket leads to another process of this machine. A pair without a name may lead anywhere, through a relay
/// or a transport of the program's own.
bool is_named_unix_socket(int fd) {
  for (const auto name_of : {::getsockname, ::getpeername}) {
    sockaddr_storage name{};
    socklen_t size = sizeof name;
    if (name_of(fd, reinterpret_cast<sockaddr*>(&name), &size) == 0 && name.ss_family == AF_UNIX &&
        size > sizeof name.ss_family)
      return true;
  }
  return false;
}

} // namespace

socket_poller::socket_poller() : socket_poller(nullptr) {}

socket_poller::socket_poller(std::function<std::shared_ptr<void>()> at_start) : state_(std::make_shared<state>()) {
  state_->epoll = socket_fd{::epoll_create1(EPOLL_CLOEXEC)};
  state_->wake = socket_fd{::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
  epoll_event event{.events = EPOLLIN, .data = {.u64 = 0}};
  if (::epoll_ctl(state_->epoll.get(), EPOLL_CTL_ADD, state_->wake.get(), &event) != 0)
    throw std::system_error{errno, std::system_category(), "epoll"};
  thread_ = std::thread{[s = state_, at_start = std::move(at_start)] {
    if (at_start) s->of_start = at_start();
    s->run();
    s->of_start.reset();
  }};
}

socket_poller::~socket_poller() {
  const std::uint64_t one = 1;
  (void)!::write(state_->wake.get(), &one, sizeof one);
  if (thread_.get_id() == std::this_thread::get_id()) {
    state_->of_start.reset();
    thread_.detach(); // the thread ends when the listener that destroyed this returns
  } else {
    thread_.join();
  }
}

std::uint64_t socket_poller::add(int fd, listener ready) {
  std::uint64_t id = 0;
  {
    std::lock_guard guard{state_->mutex};
    id = state_->next++;
    state_->listeners[id] = std::make_shared<const listener>(std::move(ready));
  }
  epoll_event event{.events = EPOLLONESHOT, .data = {.u64 = id}};
  if (::epoll_ctl(state_->epoll.get(), EPOLL_CTL_ADD, fd, &event) == 0) return id;
  const int failure = errno;
  remove(id, fd);
  throw std::system_error{failure, std::system_category(),
                          failure == ENOSPC ? "cannot watch a socket; raise fs.epoll.max_user_watches"
                                            : "cannot watch a socket"};
}

void socket_poller::remove(std::uint64_t id, int fd) {
  ::epoll_ctl(state_->epoll.get(), EPOLL_CTL_DEL, fd, nullptr);
  std::lock_guard guard{state_->mutex};
  state_->listeners.erase(id);
}

void socket_poller::wait(std::uint64_t id, int fd, bool to_read, bool to_write) {
  epoll_event event{.events = EPOLLONESHOT, .data = {.u64 = id}};
  if (to_read) event.events |= EPOLLIN | EPOLLRDHUP;
  if (to_write) event.events |= EPOLLOUT;
  ::epoll_ctl(state_->epoll.get(), EPOLL_CTL_MOD, fd, &event);
}

bool socket_poller::is_only_one_ready() noexcept {
  return ready_sockets == 1;
}

void socket_poller::state::run() {
  std::array<epoll_event, 64> events;
  for (;;) {
    ready_sockets = ::epoll_wait(epoll.get(), events.data(), static_cast<int>(events.size()), -1);
    for (int i = 0; i < ready_sockets; ++i) {
      const auto id = events[static_cast<std::size_t>(i)].data.u64;
      if (id == 0) return;
      std::shared_ptr<const listener> ready;
      {
        std::lock_guard guard{mutex};
        if (auto found = listeners.find(id); found != listeners.end()) ready = found->second;
      }
      if (ready) (*ready)(id);
    }
  }
}

stream_socket::stream_socket(std::shared_ptr<socket_poller> poller, socket_fd fd, socket_poller::listener ready)
    : poller_(std::move(poller)), fd_(std::move(fd)), id_(poller_->add(fd_.get(), std::move(ready))) {}

stream_socket::~stream_socket() {
  poller_->remove(id_, fd_.get());
}

expected<byte_view> stream_socket::read(std::size_t size_max) {
  static thread_local bytes buffer(socket_read_max); // one per thread, so that idle links need none
  const auto count = ::recv(fd_.get(), buffer.data(), std::min(buffer.size(), size_max), MSG_DONTWAIT);
  if (count > 0) return byte_view{buffer}.first(static_cast<std::size_t>(count));
  if (count < 0 && (errno == EAGAIN || errno == EINTR)) return byte_view{};
  return error{errc::link_closed, count == 0 ? "" : std::strerror(errno)};
}

std::size_t stream_socket::write_some(byte_view data) {
  std::size_t total = 0;
  while (total < data.size() && !broken_) {
    // TCP adds nothing to a packet that ends with MSG_EOR, but only a complete `send` sets that mark.
    const bool is_limited = segment_max_ != 0;
    const auto size = std::min(data.size() - total, is_limited ? segment_room_ : SIZE_MAX);
    const auto count =
        ::send(fd_.get(), data.data() + total, size, MSG_NOSIGNAL | MSG_DONTWAIT | (is_limited ? MSG_EOR : 0));
    if (count < 0 && errno == EINTR) continue;
    if (count < 0 && errno == EAGAIN) break;
    broken_ = count < 0;
    if (broken_) break;
    const auto sent = static_cast<std::size_t>(count);
    total += sent;
    if (is_limited) segment_room_ = sent == size ? segment_max_ : segment_room_ - sent;
  }
  return total;
}

std::size_t stream_socket::write(bytes& data) {
  if (pending() == 0) {
    const auto count = write_some(data);
    if (count < data.size()) {
      std::swap(output_, data);
      written_ = count;
    }
    data.clear();
    return count;
  }
  append(output_, data);
  data.clear();
  const auto count = write_some(byte_view{output_}.subspan(written_));
  written_ += count;
  if (pending() == 0) {
    written_ = 0;
    output_.clear();
    if (output_.capacity() > kept_output) output_ = bytes{};
  }
  return count;
}

internal::peer_machine stream_socket::ask_peer_machine() const {
  using enum internal::peer_machine;
  if (broken_) return silent;
  tcp_info tcp{};
  socklen_t size = sizeof tcp;
  int queued = 0;
  if (::getsockopt(fd_.get(), IPPROTO_TCP, TCP_INFO, &tcp, &size) != 0 || ::ioctl(fd_.get(), SIOCOUTQ, &queued) != 0) {
    if (!is_named_unix_socket(fd_.get())) return unknown;
    return pending() == 0 ? has_all : acknowledges;
  }
  if (queued == 0 && pending() == 0) return has_all;
  // A machine whose buffer is full takes no bytes. But it answers each probe of its window, and each repeated packet.
  const bool has_answered = tcp.tcpi_unacked == 0 || tcp.tcpi_last_ack_recv <= tcp.tcpi_last_data_sent;
  return has_answered && tcp.tcpi_probes == 0 ? acknowledges : silent;
}

void stream_socket::wait(bool to_read) {
  const bool to_write = pending() > 0 && !broken_;
  if (to_read || to_write)
    poller_->wait(id_, fd_.get(), to_read, to_write); // else epoll would report the end again and again
}

} // namespace hanse
