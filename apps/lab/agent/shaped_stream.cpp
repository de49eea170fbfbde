#include "hanse/lab/agent/shaped_stream.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <sys/socket.h>

// A stream loses no bytes, so a loss is a delay, as with TCP. A lost packet of 1,448 bytes arrives after 200 ms, or 400
// ms later if it is lost again, and so on. The bytes behind it wait. The headers of TCP and IP do not count towards a
// rate.

namespace hanse::app {
namespace {

constexpr std::size_t shaped_packet_bytes = 1448;          // of TCP over Ethernet; each may be lost
constexpr std::size_t shaped_read_max = 64 << 10;          // larger: other streams wait longer for their turn
constexpr std::size_t delayed_bytes_max = 8 << 20;         // smaller: a long latency limits the throughput more
constexpr std::uint64_t shaped_turns_per_second = 100;     // of the streams that share a rate
constexpr std::chrono::milliseconds shaped_queue_time{20}; // shorter: a busy machine does not reach the rate
constexpr std::chrono::milliseconds shaped_retransmit_after{
    200}; // after the first loss; doubles with each one, as in TCP

bool is_drawn(std::uint32_t permille, random_source& random) {
  return permille > 0 && random.below(1000) < permille;
}

std::chrono::microseconds draw_latency(const sim_path& path, random_source& random) {
  const auto jitter_us = random.below(path.most_us() - path.least_us() + 1);
  const auto spike_ms = is_drawn(path.spike_permille, random) ? path.spike_ms : 0;
  return std::chrono::microseconds{path.least_us() + 1000 * spike_ms + jitter_us};
}

} // namespace

steady_time shaped_stream::read_at(const sim_path& path) const {
  if (has_ended_ || is_stalled_ || size_ >= delayed_bytes_max) return steady_time::max();
  return path.bytes_per_second == 0 ? steady_time{} : free_at_ - shaped_queue_time;
}

void shaped_stream::read(const sim_path& path, steady_time now, random_source& random) {
  const auto rate = path.bytes_per_second;
  std::array<std::byte, shaped_read_max> buffer;
  const auto turn = std::clamp<std::uint64_t>(rate / shaped_turns_per_second, shaped_packet_bytes, buffer.size());
  const auto got = ::recv(from_, buffer.data(), rate == 0 ? buffer.size() : turn, MSG_DONTWAIT);
  if (got < 0 && (errno == EAGAIN || errno == EINTR)) return;
  has_ended_ = got <= 0;
  byte_view data{buffer.data(), has_ended_ ? 0 : static_cast<std::size_t>(got)};
  size_ += data.size();
  if (rate > 0) free_at_ = std::max(free_at_, now) + std::chrono::nanoseconds{1'000'000'000 * data.size() / rate};
  const auto due = (rate == 0 || charges_only_ ? now : free_at_) + draw_latency(path, random);
  do {
    const auto part = data.first(path.loss_permille == 0 ? data.size() : std::min(data.size(), shaped_packet_bytes));
    packets_.push_back({due, to_bytes(part), shaped_retransmit_after});
    data = data.subspan(part.size());
  } while (!data.empty());
}

steady_time shaped_stream::write_at() const {
  return packets_.empty() || is_stalled_ ? steady_time::max() : packets_.front().due;
}

/// If the socket has closed, its bytes are dropped. The opposite direction reports the close.
void shaped_stream::write(const sim_path& path, steady_time now, random_source& random) {
  is_stalled_ = false;
  while (!packets_.empty() && packets_.front().due <= now) {
    auto& next = packets_.front();
    if (next.written == 0 && is_drawn(path.loss_permille, random)) {
      next.due += std::exchange(next.repeat_after, 2 * next.repeat_after);
      continue;
    }
    if (next.data.empty()) ::shutdown(to_, SHUT_WR);
    for (ssize_t sent = 0; sent >= 0 && next.written < next.data.size();) {
      sent = ::send(to_, next.data.data() + next.written, next.data.size() - next.written, MSG_DONTWAIT | MSG_NOSIGNAL);
      is_stalled_ = sent < 0 && (errno == EAGAIN || errno == EINTR);
      if (is_stalled_) return;
      if (sent > 0) next.written += static_cast<std::size_t>(sent);
    }
    size_ -= next.data.size();
    packets_.pop_front();
  }
}

} // namespace hanse::app
