#include "hanse/transport/link/link_backlog.hpp"

#include <cassert>
#include <utility>

namespace hanse::internal {

namespace {

constexpr time_ms rate_memory_ms = 4000; // longer: the rate follows a change of the path more slowly

} // namespace

void link_backlog::sent(std::size_t size, time_ms posted_ms) {
  open_.size += size;
  open_.posted_ms = std::min(open_.posted_ms, posted_ms);
}

std::uint64_t link_backlog::receipt_to_ask(time_ms now, bool is_last) {
  const bool is_too_soon = !is_last && now < asked_ms_ + receipt_gap_ms;
  if (open_.size < receipt_bytes_min || is_too_soon || awaited_.size() == receipts_max) return 0;
  asked_ms_ = open_.asked_ms = now;
  awaited_bytes_ += open_.size;
  awaited_.push_back(std::exchange(open_, {}));
  return first_receipt_ + awaited_.size() - 1;
}

void link_backlog::confirmed(std::uint64_t receipt, time_ms now) {
  if (receipt == frame_report_receipt && awaited_bytes_ + open_.size >= frame_report_bytes_min) progress_ms_ = now;
  if (receipt < first_receipt_ || receipt - first_receipt_ >= awaited_.size()) return;
  heard(false, now);
  if (carried_ms_ > rate_memory_ms) {
    carried_bytes_ /= 2;
    carried_ms_ /= 2;
  }
  carried_ms_ += now - first_began_ms();
  const auto before = awaited_bytes_;
  remove_first(receipt - first_receipt_ + 1);
  carried_bytes_ += before - awaited_bytes_;
  confirmed_ms_ = now;
}

void link_backlog::remove_first(std::size_t count) {
  for (std::size_t i = 0; i < count; ++i) awaited_bytes_ -= awaited_[i].size;
  awaited_.erase(awaited_.begin(), awaited_.begin() + static_cast<std::ptrdiff_t>(count));
  first_receipt_ += count;
  assert(awaited_.empty() == (awaited_bytes_ == 0));
}

void link_backlog::heard(bool is_bulk, time_ms now) {
  const auto since_ms = std::min(waiting_.posted_ms, awaited_.empty() ? UINT64_MAX : awaited_.front().asked_ms);
  if (is_bulk || (since_ms <= now && now - since_ms >= backlog_age_ms)) progress_ms_ = now;
}

bool link_backlog::frame_grew(std::uint64_t size, time_ms now) {
  if (report_at_ms_ == 0) {
    report_at_ms_ = now + slow_frame_ms;
    unreported_bytes_ = 0;
  }
  unreported_bytes_ += size;
  if (now < report_at_ms_ || unreported_bytes_ < frame_report_bytes_min) return false;
  report_at_ms_ = now + frame_report_gap_ms;
  unreported_bytes_ = 0;
  progress_ms_ = now;
  return true;
}

void link_backlog::set_waiting(std::size_t size, time_ms oldest_ms) {
  waiting_ = {size, oldest_ms};
}

void link_backlog::sample_round_trip(time_ms round_trip_ms) {
  round_trip_ms_ = std::min(round_trip_ms_, round_trip_ms);
}

void link_backlog::tick(time_ms now) {
  if (!awaited_.empty() && now >= first_began_ms() + receipt_overdue_ms + awaited_.front().size)
    remove_first(awaited_.size());
}

path_state link_backlog::state() const {
  path_state s;
  s.is_linked = true;
  s.unread_since_ms = waiting_.posted_ms;
  if (!awaited_.empty() || waiting_.size > 0) s.unread_since_ms = std::min(s.unread_since_ms, open_.posted_ms);
  // Small messages overtake large ones, but a payload counts as old as the oldest message that waited with it.
  if (!awaited_.empty()) s.unread_since_ms = std::min(s.unread_since_ms, awaited_.front().posted_ms);
  s.progress_ms = progress_ms_;
  s.backlog_bytes = awaited_bytes_ + waiting_.size;
  s.bytes_per_s = 1000 * carried_bytes_ / std::max<time_ms>(carried_ms_, 1);
  s.round_trip_ms = round_trip_ms_ == UINT64_MAX ? 0 : static_cast<std::uint32_t>(round_trip_ms_);
  return s;
}

} // namespace hanse::internal
