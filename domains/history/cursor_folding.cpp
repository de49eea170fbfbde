// See internal/cursor_folding.hpp.
#include "hanse/domains/history/internal/cursor_folding.hpp"

#include "hanse/domains/history/internal/log_rows.hpp"

#include <algorithm>

namespace hanse::internal {

namespace {

bool has_ended(const chain_key& chain, const topic_log& log, const log_host& host) {
  const auto next = log.tops().marks.upper_bound(chain);
  return (next != log.tops().marks.end() && next->first.publisher == chain.publisher) ||
         host.has_departed(chain.publisher);
}

std::uint64_t checksum_of(std::vector<chain_mark> tops) {
  std::ranges::sort(tops);
  return number_at(blake2b_256(encode_array(list_of(tops, SIZE_MAX, chain_mark_fields))).bytes, 0) & wire_number_max;
}

/// Returns the chains that the cursor does not name, and that have begun early enough to be folded. Oldest first.
std::vector<chain_mark> unnamed_chains(const topic_cursor& cursor, const topic_log& log) {
  auto tops = log.tops_by_arrival();
  std::erase_if(tops, [&cursor](const chain_mark& top) {
    return cursor.mark_of(top.chain) != 0 || top.chain.epoch > cursor.folded.last_epoch;
  });
  return tops;
}

} // namespace

topic_cursor folded(const topic_cursor& cursor, const topic_log& log, const log_host& host) {
  if (cursor.marks.size() <= unfolded_chains_min || cursor.since_ms != 0 || cursor.folded.count != 0) return cursor;
  auto tops = log.tops_by_arrival();
  std::erase_if(tops, [&](const chain_mark& top) {
    return cursor.mark_of(top.chain) != top.seq || !has_ended(top.chain, log, host);
  });
  if (tops.size() <= unfolded_chains_min) return cursor;
  tops.resize(tops.size() - unfolded_chains_min);
  auto small = cursor;
  small.folded = {tops.size(), 0, checksum_of(tops)};
  for (const auto& top : tops) {
    small.marks.erase(top.chain);
    small.folded.last_epoch = std::max(small.folded.last_epoch, top.chain.epoch);
  }
  return unfolded(small, log) ? small : cursor; // an unread chain may be older than these
}

std::optional<topic_cursor> unfolded(topic_cursor cursor, const topic_log& log) {
  auto tops = unnamed_chains(cursor, log);
  if (tops.size() < cursor.folded.count) return std::nullopt;
  tops.resize(cursor.folded.count);
  if (checksum_of(tops) != std::exchange(cursor.folded, {}).checksum) return std::nullopt;
  for (const auto& [chain, seq] : tops) cursor.pass(chain, seq);
  return cursor;
}

std::vector<chain_mark> doubtful_chains(const topic_cursor& cursor, const topic_log& log, const log_host& host) {
  auto tops = unnamed_chains(cursor, log);
  std::erase_if(tops, [&](const chain_mark& top) { return !has_ended(top.chain, log, host); });
  return tops;
}

} // namespace hanse::internal
