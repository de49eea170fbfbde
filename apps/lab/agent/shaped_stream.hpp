// Carries one direction of a stream from one socket to another, as a path of the simulated network would.
#pragma once

#include "hanse/control/tasks/tasks.hpp"
#include "hanse/lab/network/sim_network.hpp"

#include <deque>

namespace hanse::app {

/// The end of the stream takes the same way as its bytes. No function blocks.
class shaped_stream {
public:
  /// Both sockets must outlive the stream. The streams that share a rate share `free_at`, the time at which it has
  /// capacity again. If `charges_only`, bytes use up the rate but do not wait for it, because the receiver's stream
  /// lets them wait.
  shaped_stream(int from, int to, steady_time& free_at, bool charges_only)
      : from_(from), to_(to), free_at_(free_at), charges_only_(charges_only) {}

  /// Returns when the stream may read again, or `steady_time::max()` if it has to write first or has ended.
  steady_time read_at(const sim_path& path) const;
  void read(const sim_path& path, steady_time now, random_source& random);

  /// Returns when the next bytes are due, or `steady_time::max()` if there are none or the stream is stalled.
  steady_time write_at() const;
  void write(const sim_path& path, steady_time now, random_source& random);

  bool is_stalled() const noexcept { return is_stalled_; } ///< the receiving socket is full
  bool is_done() const noexcept { return has_ended_ && packets_.empty(); }

private:
  struct packet {
    steady_time due;
    bytes data; ///< empty: the stream ends
    std::chrono::milliseconds repeat_after;
    std::size_t written = 0;
  };

  const int from_, to_;
  steady_time& free_at_;
  const bool charges_only_;
  std::deque<packet> packets_;
  std::size_t size_ = 0; ///< of all packets
  bool has_ended_ = false, is_stalled_ = false;
};

} // namespace hanse::app
