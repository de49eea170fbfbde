// Finds paths that drop large packets without reporting it, which RFC 2923 calls black holes. Not installed.
//
// On such a path, TCP connects and carries small messages, and then repeats its first large packet for ever. Linux
// recovers only if the administrator has set net.ipv4.tcp_mtu_probing, and a program cannot split a packet that is
// already queued. So the link resets its connection, and later connections to that host send small packets.
//
// A lost packet alone may also mean an outage or congestion. So a connection is watched only until its first full-size
// packet has arrived, and a black hole needs one of two proofs. Either the peer has acknowledged a later packet while
// the large one was lost again and again, or a second connection has come up and got stuck in the same way.
#pragma once

#include "hanse/protocols/wire/envelope.hpp"

#include <deque>
#include <map>
#include <mutex>
#include <string>

namespace hanse::internal {

/// Bytes of TCP payload in a small packet. With all headers, it fits the 1280 bytes that every IPv6 path carries.
inline constexpr std::size_t small_segment_bytes = 1024;
inline constexpr std::size_t black_holes_max = 1024; ///< hosts that are remembered; then the oldest is forgotten
/// How long new connections send small packets. Shorter: a link stalls more often to find out whether the path has
/// been repaired.
inline constexpr time_ms black_hole_memory_ms = 3'600'000;

enum class black_hole : std::uint8_t { none, suspected, proven };

/// What a node's connections have found out about the paths to other hosts. Thread-safe.
class black_hole_table {
public:
  /// An old proof counts as a suspicion.
  black_hole of(const std::string& host, time_ms now) const;

  /// Does nothing while the host has a proof that is not old.
  void note(const std::string& host, black_hole found, time_ms now);

private:
  struct entry {
    black_hole found = black_hole::none;
    time_ms at_ms = 0;

    bool is_proven(time_ms now) const { return found == black_hole::proven && now < at_ms + black_hole_memory_ms; }
  };

  mutable std::mutex mutex_;
  std::map<std::string, entry> hosts_;
};

/// Watches the large packets of one TCP connection. Not thread-safe.
class black_hole_watch {
public:
  /// `fd` is connected to `host`, and nothing has been written to it. `table` must outlive the watch.
  black_hole_watch(black_hole_table& table, int fd, std::string host, time_ms now);

  /// Whether the connection must send at most small_segment_bytes in a packet.
  bool needs_small_packets() const noexcept { return known_ == black_hole::proven; }

  /// The operating system has taken `count` more bytes at once.
  void written(std::size_t count);

  /// Whether a large packet may be on its way. Call `is_stuck` about once a second for as long as that is so.
  bool is_watching() const noexcept { return !large_writes_.empty(); }

  /// Asks TCP how its packets have fared, and notes the result in the table. Returns true if a black hole is proven.
  /// Closing the socket then resets the connection, because an orderly end would wait behind the lost packet.
  bool is_stuck(time_ms now);

private:
  /// Offsets in the stream.
  struct byte_range {
    std::uint64_t begin = 0, end = 0;
  };

  void stop();

  black_hole_table& table_;
  const int fd_;
  const std::string host_;
  const black_hole known_; ///< before this connection began
  bool has_stopped_;
  std::uint64_t written_bytes_ = 0;
  std::deque<byte_range> large_writes_; ///< not known to have arrived
};

} // namespace hanse::internal
