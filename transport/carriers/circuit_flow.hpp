// The flow control of one end of a circuit. Each end grants the other a window, and raises it when the other asks. The
// sender uses as much of it as the path needs. Layout of the acks: circuit_message.cpp.
#pragma once

#include "hanse/protocols/wire/path.hpp"

#include <optional>

namespace hanse::internal {

inline constexpr std::uint64_t circuit_window_min = std::uint64_t{128} * 1024; ///< bytes; needs no grant
inline constexpr std::uint64_t circuit_window_max = std::uint64_t{8} * 1024 * 1024;

/// What one end tells the other.
struct circuit_ack {
  std::uint64_t taken = 0;                    ///< bytes that the link at this end has taken
  std::uint64_t granted = circuit_window_min; ///< bytes that the other end may send beyond those
  std::uint64_t wanted = circuit_window_min;  ///< the window that this end asks for
};

class circuit_flow {
public:
  // --- sending ---

  /// Returns how many bytes may be sent now.
  std::uint64_t room() const noexcept;

  /// Counts bytes, and returns how many came before them. Precondition: size <= room().
  std::uint64_t send(std::size_t size, time_ms now);

  /// Returns false if the ack is impossible.
  bool take(const circuit_ack& ack, time_ms now);

  // --- receiving ---

  /// Returns false if bytes are missing before these, or if they exceed the window.
  bool receive(std::uint64_t offset, std::size_t size);

  /// Returns by how much the other end wants its window to grow. Call `grant` if the node has the memory for it.
  std::uint64_t asked() const noexcept { return wanted_there_ - std::min(wanted_there_, told_.granted); }
  void grant();
  std::uint64_t granted() const noexcept { return told_.granted; }

  /// Returns an ack if one is due. `unread`: received bytes that the link has not taken yet.
  std::optional<circuit_ack> next_ack(std::size_t unread);

private:
  std::uint64_t sent_ = 0, acked_ = 0, granted_there_ = circuit_window_min;
  path_window window_;
  std::uint32_t round_trip_ms_ = UINT32_MAX; ///< the shortest
  std::uint64_t timed_bytes_ = 0;            ///< the ack beyond so many bytes measures a round trip
  std::optional<time_ms> timed_ms_;

  std::uint64_t received_ = 0, wanted_there_ = 0;
  circuit_ack told_;
  bool has_news_ = false;
};

} // namespace hanse::internal
