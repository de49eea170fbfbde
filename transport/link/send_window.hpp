// Limits how many large payloads are on their way to a peer. Without a limit, TCP fills every buffer on the path, and
// small messages wait behind them. The peer confirms each large payload with a receipt. The window is the number of
// receipts in the last two round trips. That is one payload on a short path, and enough to keep a long path busy.
// Source: the congestion window of BBR (Cardwell et al., 2016).
#pragma once

#include "hanse/protocols/wire/message_clock.hpp"

#include <vector>

namespace hanse {

inline constexpr std::size_t window_payloads_max = 1024;
/// The part of a round trip that is spent on signing and encrypting. It does not count as the length of the path.
inline constexpr time_us receipt_work_us = 500;
/// How long to wait for a receipt before sending goes on. The peer may drop it, or this node may have paused reading.
inline constexpr time_us receipt_patience_us = 2'000'000;
/// How often the path is emptied to measure its round trip anew. Shorter: a long path is idle more often.
inline constexpr time_us window_measure_us = 5'000'000;

class send_window {
public:
  /// Whether another payload may be sent.
  bool is_open(time_us now) const noexcept;

  /// Counts a payload. Returns the number for its receipt, which is never 0.
  std::uint64_t sent(time_us now);

  /// The peer has read all payloads up to this one. Numbers that are not awaited are ignored.
  void confirmed(std::uint64_t receipt, time_us now);

private:
  std::uint64_t last_receipt_ = 0;
  std::vector<time_us> awaited_; ///< when the payloads after `last_receipt_` were sent
  std::vector<time_us> recent_;  ///< when the payloads of the last two round trips were confirmed
  time_us round_trip_us_ = 0;    ///< the shortest since the path was last empty
  time_us measure_at_ = 0;
};

} // namespace hanse
