#include "hanse/lab/agent/link_shaper.hpp"

#include "hanse/lab/plan/scenario_keys.hpp"
#include "hanse/text/text_file.hpp"

#include <algorithm>
#include <cerrno>
#include <cmath>
#include <sys/eventfd.h>
#include <sys/socket.h>

namespace hanse::app {
namespace {

using std::chrono::milliseconds;

constexpr std::chrono::milliseconds path_poll{10};     // longer: a dial goes on later after a partition
constexpr std::chrono::milliseconds last_carry{1000};  // for the last bytes of a node that stops
constexpr std::chrono::seconds shaper_sleep_max{3600}; // ppoll needs a number
constexpr int shaped_buffer_bytes = 64 << 10;          // larger: small messages wait longer behind a transfer

void limit_buffer(const socket_fd& socket, int which) {
  ::setsockopt(socket.get(), SOL_SOCKET, which, &shaped_buffer_bytes, sizeof shaped_buffer_bytes);
}

/// Leaves a socket without events out, because ppoll would report its end again and again.
pollfd interest_in(const socket_fd& socket, bool reads, bool writes) {
  return {reads || writes ? socket.get() : -1, static_cast<short>((reads ? POLLIN : 0) | (writes ? POLLOUT : 0)), 0};
}

expected<sim_path> path_along(const shaped_way& way) {
  const auto& ms = way.latency_ms;
  if (ms.size() != 2 || !(0 <= ms[0] && ms[0] <= ms[1] && ms[1] <= sim::latency_max_ms))
    return error{errc::bad_value,
                 "latency_ms: expected [least, most], from 0 to " + std::to_string(sim::latency_max_ms)};
  const auto in_us = [](double latency_ms) { return static_cast<std::uint64_t>(std::llround(latency_ms * 1000)); };
  sim_path path{.spike_permille = way.spike_permille,
                .spike_ms = way.spike_ms,
                .loss_permille = way.loss_permille,
                .bytes_per_second = way.bytes_per_second};
  path.set_latency_us(in_us(ms[0]), in_us(ms[1]));
  return path;
}

bool has_input(const pollfd& polled) {
  return (polled.events & POLLIN) != 0 && (polled.revents & ~POLLOUT) != 0;
}

} // namespace

expected<std::unique_ptr<link_shaper>> link_shaper::make() {
  socket_fd wake{::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
  if (wake.get() < 0) return io_failure("the shaping of links", errno);
  return std::make_unique<link_shaper>(std::move(wake));
}

link_shaper::link_shaper(socket_fd wake) : wake_(std::move(wake)), thread_(&link_shaper::work, this) {}

link_shaper::~link_shaper() {
  {
    const std::lock_guard lock{mutex_};
    stop_at_ = steady_now() + last_carry;
  }
  wake();
  thread_.join();
}

void link_shaper::wake() const {
  ::eventfd_write(wake_.get(), 1);
}

expected<unit> link_shaper::set_paths(const std::vector<shaped_links>& links, std::uint64_t version) {
  std::map<identity, ways> paths;
  for (const auto& link : links) {
    HANSE_TRY(const auto in, path_along(link.in));
    HANSE_TRY(const auto out, path_along(link.out));
    ways both{{in, link.in.blocked}, {out, link.out.blocked}};
    both.sending.bytes_per_second = out.bytes_per_second;
    for (const auto& peer : link.peers) paths[peer] = both;
  }
  const std::lock_guard lock{mutex_};
  if (version >= version_) {
    version_ = version;
    paths_ = std::move(paths);
    wake();
  }
  return ok();
}

/// Leaves the links of strangers as they are.
link_shaper::ways link_shaper::ways_of(const std::optional<identity>& peer) const {
  if (!peer) return {};
  if (!version_) return {{.is_blocked = true}, {.is_blocked = true}};
  const auto found = paths_.find(*peer);
  return found == paths_.end() ? ways{} : found->second;
}

/// No shaped_stream delays TCP's handshake, or the two flights of TLS that reach the peer before it knows who has
/// dialled. So the dial waits for as long as these would take.
expected<unit> link_shaper::await_path(const dial_options& dial) {
  const auto deadline = steady_now() + milliseconds{dial.timeout_ms};
  for (auto open_since = steady_now();;) {
    std::unique_lock lock{mutex_};
    const auto both = ways_of(dial.peer);
    lock.unlock();
    const auto now = steady_now();
    const bool is_blocked = both.in.is_blocked || both.out.is_blocked;
    if (is_blocked) open_since = now;
    const auto ready_at = open_since + milliseconds{both.in.path.latency_min + 3 * both.out.path.latency_min};
    if (!is_blocked && now >= ready_at) return ok();
    if (now >= deadline) return error{errc::timed_out, "connect: no answer"};
    if (dial.cancelled()) return error{errc::cancelled, "connect"};
    std::this_thread::sleep_for(path_poll);
  }
}

socket_fd link_shaper::carry(std::uint64_t link, socket_fd socket) {
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends.data()) != 0) {
    ::shutdown(socket.get(), SHUT_RDWR); // the link ends, because it would escape the faults
    return socket;
  }
  socket_fd given{ends[0]};
  limit_buffer(given, SO_SNDBUF);
  const int network = socket.get();
  const std::lock_guard lock{mutex_};
  streams_.emplace(link, stream{std::move(socket),
                                socket_fd{ends[1]},
                                {network, ends[1], in_free_at_, false},
                                {ends[1], network, out_free_at_, true}});
  wake();
  return given;
}

void link_shaper::identify(std::uint64_t link, const identity& peer) {
  const std::lock_guard lock{mutex_};
  if (const auto found = streams_.find(link); found != streams_.end()) found->second.peer = peer;
  wake();
}

/// Adds both sockets of a stream to `polled`, and returns when the stream needs attention without them. Both ends of a
/// blocked path stop reading, because one of the two nodes may be paused and learn of it late.
steady_time link_shaper::watch(stream& s, steady_time now, std::vector<pollfd>& polled) {
  const auto both = ways_of(s.peer);
  if (both.in.path.bytes_per_second > 0 && !std::exchange(s.has_small_buffer, true)) limit_buffer(s.network, SO_RCVBUF);
  const auto in_at = both.in.is_blocked ? steady_time::max() : s.in.read_at(both.in.path);
  const auto out_at = both.out.is_blocked ? steady_time::max() : s.out.read_at(both.sending);
  polled.push_back(interest_in(s.network, in_at <= now, s.out.is_stalled()));
  polled.push_back(interest_in(s.link, out_at <= now, s.in.is_stalled()));
  auto next = std::min(s.in.write_at(), s.out.write_at());
  for (const auto at : {in_at, out_at})
    if (at > now) next = std::min(next, at);
  return next;
}

void link_shaper::work() {
  const auto is_over = [this](const auto& entry) {
    const stream& s = entry.second;
    return s.out.is_done() || (stop_at_ != steady_time::max() && ways_of(s.peer).out.is_blocked);
  };
  std::vector<pollfd> polled;
  std::vector<stream*> watched;
  std::unique_lock lock{mutex_};
  while (stop_at_ == steady_time::max() || (!streams_.empty() && steady_now() < stop_at_)) {
    auto now = steady_now();
    auto next = std::min(stop_at_, now + shaper_sleep_max);
    polled.assign(1, {wake_.get(), POLLIN, 0});
    watched.clear();
    for (auto& [link, s] : streams_) next = std::min(next, watch(*watched.emplace_back(&s), now, polled));
    lock.unlock();
    const auto wait_ns = (std::max(next, now) - now) / std::chrono::nanoseconds{1};
    const timespec wait{wait_ns / 1'000'000'000, wait_ns % 1'000'000'000};
    ::ppoll(polled.data(), polled.size(), &wait, nullptr);
    if (eventfd_t count = 0; polled[0].revents != 0) ::eventfd_read(wake_.get(), &count);
    lock.lock();
    now = steady_now();
    for (std::size_t i = 0; i < watched.size(); ++i) {
      auto& s = *watched[i];
      const auto both = ways_of(s.peer);
      if (has_input(polled[1 + 2 * i]) && !both.in.is_blocked) s.in.read(both.in.path, now, random_);
      if (has_input(polled[2 + 2 * i]) && !both.out.is_blocked) s.out.read(both.sending, now, random_);
      s.in.write(both.in.path, now, random_);
      s.out.write(both.sending, now, random_);
    }
    std::erase_if(streams_, is_over);
  }
}

} // namespace hanse::app
