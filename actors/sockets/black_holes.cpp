// See internal/black_holes.hpp.
#include "hanse/actors/sockets/internal/black_holes.hpp"

#include <algorithm>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

namespace hanse::internal {

namespace {

constexpr unsigned timeouts_to_suspect = 2; ///< of one packet, in a row
/// These take 3 s on a short path. Fewer: heavy random loss passes for a black hole more often.
constexpr unsigned timeouts_to_prove = 4;

} // namespace

black_hole black_hole_table::of(const std::string& host, time_ms now) const {
  const std::lock_guard guard{mutex_};
  const auto known = hosts_.find(host);
  if (known == hosts_.end()) return black_hole::none;
  return known->second.is_proven(now) ? black_hole::proven : black_hole::suspected;
}

void black_hole_table::note(const std::string& host, black_hole found, time_ms now) {
  const std::lock_guard guard{mutex_};
  if (const auto known = hosts_.find(host); known != hosts_.end()) {
    if (known->second.is_proven(now)) return;
    hosts_.erase(known);
  }
  if (found == black_hole::none) return;
  if (hosts_.size() >= black_holes_max)
    hosts_.erase(std::ranges::min_element(hosts_, {}, [](const auto& h) { return h.second.at_ms; }));
  hosts_[host] = {found, now};
}

black_hole_watch::black_hole_watch(black_hole_table& table, int fd, std::string host, time_ms now)
    : table_(table), fd_(fd), host_(std::move(host)), known_(table.of(host_, now)),
      has_stopped_(needs_small_packets()) {}

void black_hole_watch::written(std::size_t count) {
  written_bytes_ += count;
  if (!has_stopped_ && count > small_segment_bytes) large_writes_.push_back({written_bytes_ - count, written_bytes_});
}

void black_hole_watch::stop() {
  has_stopped_ = true;
  large_writes_.clear();
}

bool black_hole_watch::is_stuck(time_ms now) {
  if (!is_watching()) return false;
  tcp_info tcp{};
  socklen_t size = sizeof tcp;
  int queued = 0;
  if (::getsockopt(fd_, IPPROTO_TCP, TCP_INFO, &tcp, &size) != 0 || ::ioctl(fd_, SIOCOUTQ, &queued) != 0) {
    stop();
    return false;
  }
  const auto arrived = written_bytes_ - std::min(written_bytes_, static_cast<std::uint64_t>(queued));
  while (is_watching() && large_writes_.front().begin + small_segment_bytes < arrived) {
    table_.note(host_, black_hole::none, now);
    const auto [begin, end] = large_writes_.front();
    large_writes_.pop_front();
    if (std::min(end, arrived) - begin >= tcp.tcpi_snd_mss) stop(); // a packet of full size has arrived
  }
  if (!is_watching() || arrived < large_writes_.front().begin || tcp.tcpi_retransmits < timeouts_to_suspect)
    return false;
  const bool is_proven =
      known_ == black_hole::suspected || (tcp.tcpi_sacked > 0 && tcp.tcpi_retransmits >= timeouts_to_prove);
  table_.note(host_, is_proven ? black_hole::proven : black_hole::suspected, now);
  if (!is_proven) return false;
  const linger reset{.l_onoff = 1, .l_linger = 0};
  ::setsockopt(fd_, SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
  stop();
  return true;
}

} // namespace hanse::internal
