#include "hanse/transport/link/send_window.hpp"

#include <algorithm>
#include <utility>

namespace hanse {

bool send_window::is_open(time_us now) const noexcept {
  if (awaited_.empty() || now >= awaited_.front() + receipt_patience_us) return true;
  return now < measure_at_ && awaited_.size() < std::min(recent_.size(), window_payloads_max);
}

std::uint64_t send_window::sent(time_us now) {
  if (awaited_.size() < window_payloads_max) awaited_.push_back(now);
  return last_receipt_ + awaited_.size();
}

void send_window::confirmed(std::uint64_t receipt, time_us now) {
  if (receipt <= last_receipt_ || receipt - last_receipt_ > awaited_.size()) return;
  const auto count = receipt - std::exchange(last_receipt_, receipt);
  const auto sent_at = awaited_[count - 1], took_us = now - sent_at;
  awaited_.erase(awaited_.begin(), awaited_.begin() + static_cast<std::ptrdiff_t>(count));
  const bool measures = sent_at >= measure_at_; // then it was sent alone
  if (measures) measure_at_ = now + window_measure_us;
  if (measures || took_us < round_trip_us_) round_trip_us_ = took_us;
  recent_.insert(recent_.end(), count, now);
  const auto path_us = round_trip_us_ - std::min(round_trip_us_, receipt_work_us);
  std::erase_if(recent_, [&](time_us at) { return at + 2 * path_us <= now; });
}

} // namespace hanse
