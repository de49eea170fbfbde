// See internal/retention_guard.hpp.
#include "hanse/domains/history/internal/retention_guard.hpp"

#include <algorithm>
#include <utility>

namespace hanse::internal {

namespace {

bool includes_retention(const topic_retention& longer, const topic_retention& shorter) {
  return longer.age_ms >= shorter.age_ms && longer.size_bytes >= shorter.size_bytes;
}

} // namespace

bool retention_guard::replica_progress::awaits(const chain_mark& event) const {
  const auto found = confirmed.find(event.chain);
  return (found == confirmed.end() ? 0 : found->second) < event.seq;
}

void retention_guard::set_retentions(const std::vector<topic_retention>& others,
                                     const std::optional<topic_retention>& own) {
  auto before = std::exchange(creditors_, {});
  for (const auto& retention : others) {
    const auto exceeds_it = [&retention](const topic_retention& other) {
      return other != retention && includes_retention(other, retention);
    };
    if (is_longest(retention) || std::ranges::any_of(others, exceeds_it)) continue;
    if (own && includes_retention(*own, retention)) continue;
    const auto known = std::ranges::find(before, retention, &replica_progress::retention);
    creditors_.push_back(known != before.end() ? std::move(*known) : replica_progress{retention});
  }
}

bool retention_guard::is_longest(const topic_retention& retention) const {
  return std::ranges::find(creditors_, retention, &replica_progress::retention) != creditors_.end();
}

bool retention_guard::note_receipt(const topic_retention& of_giver, const chain_mark& watermark) {
  if (!awaits(of_giver, watermark)) return false;
  std::ranges::find(creditors_, of_giver, &replica_progress::retention)->confirmed[watermark.chain] = watermark.seq;
  return true;
}

void retention_guard::forget_receipts() {
  for (auto& c : creditors_) c.confirmed.clear();
}

void retention_guard::forget_receipts(const chain_key& chain) {
  for (auto& c : creditors_) c.confirmed.erase(chain);
}

time_ms retention_guard::owed_until(const chain_mark& event, time_ms stored_ms) const {
  time_ms until_ms = 0;
  for (const auto& c : creditors_)
    if (c.awaits(event)) until_ms = std::max(until_ms, stored_ms + c.retention.age_ms);
  return until_ms;
}

bool retention_guard::awaits(const topic_retention& retention, const chain_mark& event) const {
  const auto c = std::ranges::find(creditors_, retention, &replica_progress::retention);
  return c != creditors_.end() && c->awaits(event);
}

} // namespace hanse::internal
