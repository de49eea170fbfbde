// What a link knows about the path to its peer, for the protocols above it. They ask it before they repeat a message or
// give up on an answer, and they size their windows by it. docs/design/slow-links.md explains how.
#pragma once

#include "hanse/protocols/wire/envelope.hpp"

#include <algorithm>

namespace hanse::internal {

/// The default describes a node without a link.
struct path_state {
  /// Messages that were given to the link at this time or later may still be on their way. The peer has read all
  /// earlier ones, except for a few KiB.
  time_ms unread_since_ms = UINT64_MAX;
  time_ms progress_ms = 0;         ///< when the link last moved a backlog, in either direction
  time_ms paused_ms = 0;           ///< when a node that stops last found the peer paused; see link_stop.hpp
  std::uint64_t backlog_bytes = 0; ///< that the peer has yet to read
  std::uint64_t bytes_per_s = 0;   ///< the link has carried at least so much; 0: unknown
  std::uint32_t round_trip_ms = 0; ///< the shortest that was measured
  bool is_linked = false;
  bool takes_wide_streams = false; ///< the peer holds reliable messages beyond stream_window_max
};

/// What the peer's operating system has said about the bytes of a connection, whether or not the peer has read them.
enum class peer_machine : std::uint8_t {
  unknown,      ///< the connection does not tell, for example because it passes a relay
  silent,       ///< an acknowledgement is outstanding
  acknowledges, ///< it answers, but has not taken all bytes yet
  has_all,
};

/// Shows the present state of one link's path. `get` may be called from any thread.
class path_gauge {
public:
  virtual ~path_gauge() = default;
  virtual path_state get() const = 0;
};

/// A shorter round trip is mostly work of the two nodes, and a larger window would gain nothing.
inline constexpr std::uint32_t long_round_trip_ms = 5;

/// A window that is three times what the receiver has confirmed in one round trip. It triples with each round trip
/// until the path or the receiver limits the rate. TCP controls congestion, so the window
/// only has to keep TCP busy without filling the receiver's memory. Source: the congestion window of BBR (Cardwell et
/// al., 2016). The owner chooses the unit, and keeps track of what is under way.
class path_window {
public:
  void confirmed(std::uint64_t units, std::uint32_t round_trip_ms, time_ms now) noexcept {
    if (units == 0 || round_trip_ms < long_round_trip_ms) return;
    if (now >= round_ends_ms_) {
      last_round_ = this_round_;
      this_round_ = 0;
      round_ends_ms_ = now + round_trip_ms;
    }
    this_round_ += units;
  }

  /// Returns how many units may be under way. Precondition: least <= most.
  std::uint64_t size(std::uint64_t least, std::uint64_t most) const noexcept {
    return std::clamp(3 * std::max(last_round_, this_round_), least, most);
  }

private:
  std::uint64_t last_round_ = 0, this_round_ = 0;
  time_ms round_ends_ms_ = 0;
};

} // namespace hanse::internal
