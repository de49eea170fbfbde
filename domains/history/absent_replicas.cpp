// An absent replica lacks the events that are erased, those that its retention excludes, and the holes in its record.
#include "hanse/domains/history/internal/absent_replicas.hpp"

#include "hanse/crypto/internal/assertions.hpp"
#include "hanse/protocols/topics/topic_keeping.hpp"

#include <algorithm>

namespace hanse::internal {

/// A replica that is away cannot report what it drops. But it has not promised to keep events that are older than its
/// age, or that a replica with no less retention has dropped. A replica that wants them back lists them as a hole.
/// It may still hold older events for a replica that has never had them, and a subscriber that insists waits for those.
bool absent_replicas::is_beyond_retention(const chain_range& range, time_ms stored_ms,
                                          const topic_retention& retention) const {
  const auto is_expired = [&range](const log_obstacle& o) {
    return o.range.chain == range.chain && o.gap == gap_reason::expired && o.range.last >= range.last;
  };
  const auto has_dropped = [&is_expired](const auto& answer) {
    return std::ranges::any_of(*answer.second, is_expired);
  };
  auto age_ms = retention.age_ms;
  if (insists_ && std::ranges::none_of(answers_, has_dropped))
    for (const auto& [replica, facts] : peers_.facts) age_ms = std::max(age_ms, facts.retention.age_ms);
  if (!answers_.empty() && stored_ms + age_ms <= now_) return true;
  const auto has_its_start = [&range](const chain_range& hole) {
    return hole.chain == range.chain && hole.first <= range.first && range.first <= hole.last;
  };
  return std::ranges::any_of(answers_, [&](const auto& answer) {
    const auto facts = peers_.facts.find(answer.first);
    if (facts == peers_.facts.end()) return false;
    const auto& [theirs, holes, linked] = facts->second;
    return theirs.age_ms >= retention.age_ms && theirs.size_bytes >= retention.size_bytes &&
           holes.size() < replica_holes_max && std::ranges::none_of(holes, has_its_start) && has_dropped(answer);
  });
}

/// Returns the last event until which all of them lack the range.
std::uint64_t absent_replicas::lacked_until(const chain_range& range, time_ms stored_ms) const {
  assert_that(0 < range.first && range.first <= range.last, "a gap has events");
  auto until = range.last;
  if (stored_ms <= peers_.erased_ms) return until;
  for (const auto& replica : absent_) {
    const auto facts = peers_.facts.find(replica);
    if (facts == peers_.facts.end()) return range.first - 1;
    if (is_beyond_retention(range, stored_ms, facts->second.retention)) continue;
    // An automatic replica announces no holes. Events from before this node's own keeping were not owed to it.
    if (is_automatic(facts->second.retention) && stored_ms < peers_.keeping_ms) continue;
    auto lacked = range.first - 1;
    for (const auto& hole : facts->second.holes)
      if (hole.chain == range.chain && hole.first <= lacked + 1) lacked = std::max(lacked, hole.last);
    until = std::min(until, lacked);
  }
  return until;
}

std::vector<entry_ptr> absent_replicas::lacked_parts(const std::vector<entry_ptr>& gaps) const {
  std::vector<entry_ptr> parts;
  for (const auto& gap : gaps) {
    auto range = gap->range;
    range.last = lacked_until(range, gap->gap_ms);
    if (range.first <= range.last) parts.push_back(gap_entry(range, gap->gap.value_or(gap_reason::lost), gap->gap_ms));
  }
  return parts;
}

bool absent_replicas::lack_all_that_others_lack() const {
  const auto is_lacked = [this](const log_obstacle& o) {
    return !o.gap || lacked_until(o.range, o.stored_ms) >= o.range.first;
  };
  const auto agrees = [&is_lacked](const auto& answer) { return std::ranges::all_of(*answer.second, is_lacked); };
  return empty() || (!answers_.empty() && std::ranges::all_of(answers_, agrees));
}

} // namespace hanse::internal
