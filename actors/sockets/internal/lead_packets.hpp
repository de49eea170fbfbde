// Sends the first few bytes of a large write in a packet of their own, the *lead*. Not installed.
//
// The full queue of a shared line may drop each large packet of one connection for half a minute, while TCP backs off
// and other connections flow. Small packets mostly still fit. If nothing of a write arrived, the peer would not know
// that it has something to wait for, and the sender could not tell a busy line from a cut one. After the lead, the peer
// has an incomplete frame, and reports that it waits for the rest; see link::sign_of_life_at.
#pragma once

#include "hanse/transport/link/link_backlog.hpp"

#include <sys/socket.h>

namespace hanse::internal {

inline constexpr std::size_t lead_bytes = 16;
/// Larger: a fast link spends more on system calls. Smaller: a burst of writes may end without a lead.
inline constexpr unsigned leads_per_second_max = 16;

/// Sends the leads of one TCP connection. Not thread-safe.
class lead_sender {
public:
  explicit lead_sender(int fd) : fd_(fd) {}

  /// Sends a lead if one is due, removes it from `data`, and returns its size. The system must have all earlier bytes.
  /// The write of the rest meets any error again.
  std::size_t send(bytes& data, time_ms now) {
    if (data.size() < frame_report_bytes_min) return 0;
    if (now / 1000 != second_) sent_in_second_ = 0;
    second_ = now / 1000;
    if (sent_in_second_ == leads_per_second_max) return 0;
    ++sent_in_second_;
    // With MSG_EOR, TCP adds nothing to the packet, not even when it repeats it.
    const auto count = ::send(fd_, data.data(), lead_bytes, MSG_NOSIGNAL | MSG_DONTWAIT | MSG_EOR);
    if (count <= 0) return 0;
    data.erase(data.begin(), data.begin() + count);
    return static_cast<std::size_t>(count);
  }

private:
  const int fd_;
  time_ms second_ = 0;
  unsigned sent_in_second_ = 0;
};

} // namespace hanse::internal
