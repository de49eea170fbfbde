// Invariant: once an id was handed out, last_ <= durable_. The ids after a restart begin above durable_, so none is
// repeated.

#include "hanse/protocols/wire/message_clock.hpp"

#include <algorithm>

namespace hanse {

message_id lease_at_start(message_id durable_lease, time_us now) noexcept {
  const auto furthest = now + clock_skew_max_ms * 1000 + message_lease_us;
  return durable_lease <= furthest ? durable_lease : now + clock_skew_max_ms * 1000 / 2;
}

message_clock::message_clock(message_id durable_lease) noexcept
    : last_(durable_lease), durable_(durable_lease), asked_(durable_lease) {}

std::optional<message_id> message_clock::next(time_us now) noexcept {
  if (floor_ahead_ > last_ && floor_ahead_ <= now + clock_skew_max_ms * 1000) last_ = floor_ahead_;
  const auto least = last_ + 1;
  used_ = true;
  if (least > durable_) return std::nullopt;
  last_ = std::max(least, std::min(now, durable_));
  return last_;
}

bool message_clock::raise_to(message_id floor, time_us now) noexcept {
  const auto bound = std::min<message_id>(now + clock_skew_max_ms * 1000, wire_number_max);
  used_ = used_ || floor > last_;
  last_ = std::max(last_, std::min(floor, bound));
  if (floor <= std::min<message_id>(bound + clock_skew_max_ms * 1000, wire_number_max))
    floor_ahead_ = std::max(floor_ahead_, floor);
  return floor <= bound;
}

std::optional<message_id> message_clock::lease_to_persist(time_us now) noexcept {
  const bool is_half_used = now + message_lease_us / 2 >= asked_ || last_ + message_reserve_us / 2 >= asked_;
  if (!used_ || !is_half_used) return std::nullopt;
  used_ = false;
  asked_ = std::max(now + message_lease_us, last_ + message_reserve_us);
  return asked_;
}

void message_clock::persisted(message_id lease) noexcept {
  durable_ = std::max(durable_, std::min(lease, asked_));
}

} // namespace hanse
