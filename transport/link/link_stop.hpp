// What a link must know when its node stops: what its end would lose, and whether its peer is only paused.
//
// A paused process and a dead link are both silent. But the machine of a paused process still acknowledges TCP's
// packets. So the link sends a ping, and takes its peer for paused if the machine answers and the process does not. A
// peer that reads slowly looks the same. The link's usual timeouts still apply, and so bound the wait for such a peer.
#pragma once

#include "hanse/protocols/wire/path.hpp"

namespace hanse::internal {

/// How often a link looks at its peer during a stop. Shorter: an ordinary stop sends pings, too.
inline constexpr time_ms stop_probe_ms = 250;
inline constexpr std::uint64_t stop_probe_ping = UINT64_MAX - 2; ///< no other receipt has this number

/// Whether this is a program's one-way message or answer that nobody will send again. `count` is that of a burst.
bool is_perishable(const envelope& e, std::size_t count = 1);

/// What the end of a link would lose. Later values are worse.
enum class link_cargo : std::uint8_t {
  repeatable, ///< a stream, an outbox or a protocol sends it again, or reports its loss
  events,     ///< their subscribers fetch them from a log replica, or get a gap
  perishable,
};

class pause_probe {
public:
  void begin(time_ms now) noexcept;
  time_ms next_timer() const noexcept { return due_ms_; } ///< UINT64_MAX before `begin`

  /// Call this when the timer is due. Returns whether to send stop_probe_ping.
  bool tick(peer_machine machine, time_ms round_trip_ms, time_ms now) noexcept;

  /// Takes the peer for paused if its machine is there. The caller knows that the peer should have answered by now.
  void note_silence(peer_machine machine, time_ms now) noexcept;

  void answered() noexcept { asked_ms_ = UINT64_MAX; }
  time_ms paused_ms() const noexcept { return paused_ms_; } ///< when the peer was last found paused; 0: never

private:
  time_ms due_ms_ = UINT64_MAX, asked_ms_ = UINT64_MAX, paused_ms_ = 0;
};

} // namespace hanse::internal
