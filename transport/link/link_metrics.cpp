// Sources: RFC 6298 section 2 (round trip; the average of losses uses the same 1/8), RFC 5905 section 10 (the sample of
// a clock with the shortest round trip is the best one).
#include "hanse/transport/link/link_metrics.hpp"

#include <algorithm>

namespace hanse {

namespace {
constexpr time_ms window_ms = 1000; // of the rate
/// How long the best sample of the clock counts. With a larger value, clocks drift apart by more in that time.
constexpr time_ms clock_window_ms = 300'000;
constexpr time_ms clock_max_ms = time_ms{1} << 53; ///< bounds what a peer says, so that no difference overflows
} // namespace

void link_metrics::sample_rtt(time_ms rtt) {
  const auto r = static_cast<std::uint32_t>(std::min<time_ms>(rtt, 3'600'000) * 1000);
  rtt_us = rtt_samples++ == 0 ? r : static_cast<std::uint32_t>((std::uint64_t{rtt_us} * 7 + r) / 8);
}

void link_metrics::sample_loss(bool lost) {
  loss_permille = (loss_permille * 7 + (lost ? 1000 : 0)) / 8;
}

void link_metrics::sample_clock(time_ms theirs, time_ms sent, time_ms now) {
  const auto half = static_cast<std::int64_t>(now - sent) / 2;
  const auto ahead = static_cast<std::int64_t>(std::min(theirs, clock_max_ms) - now) + half;
  // A larger difference than both errors means that a clock was set.
  const auto agrees = clock_ahead_ms && std::abs(ahead - *clock_ahead_ms) <= clock_error_ms + half + 1;
  if (agrees && half >= clock_error_ms && now < clock_sampled_ + clock_window_ms) return;
  clock_ahead_ms = ahead;
  clock_error_ms = half + 1; // clocks are read in whole milliseconds
  clock_sampled_ = now;
}

void link_metrics::update_rate(time_ms now) {
  if (window_began_ == 0) window_began_ = now;
  if (now < window_began_ + window_ms) return;
  rate_out = (bytes_out - window_out_) * 1000 / (now - window_began_);
  window_out_ = bytes_out;
  window_began_ = now;
}

} // namespace hanse
