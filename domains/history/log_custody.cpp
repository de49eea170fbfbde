// See internal/log_custody.hpp.
#include "hanse/domains/history/internal/log_custody.hpp"

#include <algorithm>
#include <utility>

namespace hanse::internal {

namespace {

bool includes_retention(const topic_retention& longer, const topic_retention& shorter) {
  return longer.age_ms >= shorter.age_ms && longer.size_bytes >= shorter.size_bytes;
}

} // namespace

bool log_custody::creditor::awaits(const chain_mark& event) const {
  const auto found = confirmed.find(event.chain);
  return (found == confirmed.end() ? 0 : found->second) < event.seq;
}

void log_custody::set_retentions(const std::vector<topic_retention>& others,
                                 const std::optional<topic_retention>& own) {
  auto before = std::exchange(creditors_, {});
  for (const auto& retention : others) {
    const auto exceeds_it = [&retention](const topic_retention& other) {
      return other != retention && includes_retention(other, retention);
    };
    if (is_longest(retention) || std::ranges::any_of(others, exceeds_it)) continue;
    if (own && includes_retention(*own, retention)) continue;
    const auto known = std::ranges::find(before, retention, &creditor::retention);
    creditors_.push_back(known != before.end() ? std::move(*known) : creditor{retention});
  }
}

bool log_custody::is_longest(const topic_retention& retention) const {
  return std::ranges::find(creditors_, retention, &creditor::retention) != creditors_.end();
}

bool log_custody::note_receipt(const topic_retention& of_giver, const chain_mark& mark) {
  if (!awaits(of_giver, mark)) return false;
  std::ranges::find(creditors_, of_giver, &creditor::retention)->confirmed[mark.chain] = mark.seq;
  return true;
}

void log_custody::forget_receipts() {
  for (auto& c : creditors_) c.confirmed.clear();
}

void log_custody::forget_receipts(const chain_key& chain) {
  for (auto& c : creditors_) c.confirmed.erase(chain);
}

time_ms log_custody::owed_until(const chain_mark& event, time_ms stored_ms) const {
  time_ms until_ms = 0;
  for (const auto& c : creditors_)
    if (c.awaits(event)) until_ms = std::max(until_ms, stored_ms + c.retention.age_ms);
  return until_ms;
}

bool log_custody::awaits(const topic_retention& retention, const chain_mark& event) const {
  const auto c = std::ranges::find(creditors_, retention, &creditor::retention);
  return c != creditors_.end() && c->awaits(event);
}

} // namespace hanse::internal
