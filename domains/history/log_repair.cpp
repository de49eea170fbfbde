// Asks other logs for the events of holes, with the request that any reader uses.
#include "hanse/domains/history/internal/log_repair.hpp"

#include "hanse/crypto/internal/assertions.hpp"

#include <algorithm>

namespace hanse::internal {

namespace {

/// The pause between two searches of all logs, which may get events without telling. It grows with their number.
constexpr time_ms repair_retry_ms = 60'000, repair_retry_per_log_ms = 2'000;

/// Returns the first hole of a chain that ends at `seq` or later, or null.
const log_obstacle* hole_from(const std::vector<log_obstacle>& holes, const chain_key& chain, std::uint64_t seq) {
  const auto end_of = [](const log_obstacle& hole) { return chain_mark{hole.range.chain, hole.range.last}; };
  const auto found = std::ranges::lower_bound(holes, chain_mark{chain, seq}, {}, end_of);
  return found != holes.end() && found->range.chain == chain ? &*found : nullptr;
}

} // namespace

void log_repair::review(std::vector<log_obstacle> holes, time_ms now) {
  assert_that(std::ranges::is_sorted(holes, {}, &log_obstacle::range), "the holes of a log ascend");
  const auto is_known = [this](const log_obstacle& hole) {
    const auto* known = hole_from(holes_, hole.range.chain, hole.range.last);
    return known != nullptr && known->range.first <= hole.range.first;
  };
  const bool has_new_hole = !std::ranges::all_of(holes, is_known);
  holes_ = std::move(holes);
  if (has_new_hole || holes_.empty()) {
    fetch_.clear();
    passed_.clear();
    searched_.clear();
    changed_.clear();
    is_busy_ = has_new_hole;
  }
  if (has_new_hole || now >= retry_ms_) search_all(now);
}

void log_repair::search(const identity& node, time_ms now) {
  if (!holes_.empty() && !searched_.contains(node)) fetch_.add(node, now);
}

void log_repair::search_all(time_ms now) {
  retry_ms_ = now + std::max(repair_retry_ms, repair_retry_per_log_ms * context_.peers.near.size());
  searched_.clear();
  for (const auto& node : context_.partners(SIZE_MAX)) search(node, now);
  for (const auto& [node, has_disk] : context_.peers.replicas) search(node, now);
}

void log_repair::search_again(const identity& node, time_ms now) {
  if (holes_.empty()) return;
  searched_.erase(node);
  passed_.erase(node);
  fetch_.forget(node); // an answer that is under way would not fit the new cursor
  search(node, now);
}

void log_repair::note_new_events(const identity& node, time_ms now) {
  if (holes_.empty()) return;
  if (searched_.erase(node) == 0) changed_.insert(node);
  search(node, now);
}

std::optional<std::uint64_t> log_repair::watermark_for(const identity& node, const chain_key& chain) const {
  const auto read = passed_.find(node);
  const auto passed = read == passed_.end() ? 0 : read->second.mark_of(chain);
  const auto* hole = searched_.contains(node) ? nullptr : hole_from(holes_, chain, passed + 1);
  return hole != nullptr ? std::optional{std::max(passed, hole->range.first - 1)} : std::nullopt;
}

std::uint64_t log_repair::receipt(const identity& node, const chain_mark& top, time_ms now) {
  const auto watermark = watermark_for(node, top.chain);
  if (watermark) search(node, now);
  return std::min(top.seq, watermark.value_or(top.seq));
}

/// The cursor is at the end of all chains but those with holes.
topic_cursor log_repair::cursor_for(const identity& node, const topic_log& log) const {
  auto cursor = log.tops();
  if (const auto read = passed_.find(node); read != passed_.end())
    cursor.marks.insert(read->second.marks.begin(), read->second.marks.end());
  for (auto& [chain, seq] : cursor.marks) seq = watermark_for(node, chain).value_or(wire_number_max);
  return cursor;
}

void log_repair::ask(const topic_log& log, time_ms now) {
  if (log.is_filling()) return; // one page at a time bounds the memory, and lets the retention act
  if (const auto next = fetch_.next(now)) {
    auto request = fetch_.ask(next->second, cursor_for(next->first, log));
    request.free_until_ms = any_date_ms;
    context_.send(next->first, request);
  }
  is_busy_ = is_busy_ && fetch_.is_busy(now);
}

std::vector<entry_ptr> log_repair::take(const identity& from, log_answer answer, const topic_log& log, time_ms now) {
  if (!fetch_.expects(from, answer.ticket)) return {};
  auto entries = fetch_.take(from, std::move(answer), cursor_for(from, log), true, now);
  const auto obstacles = fetch_.take_obstacles(from);
  auto& passed = passed_[from];
  const auto is_in_hole = [this](const entry_ptr& entry) {
    const auto* hole = hole_from(holes_, entry->range.chain, entry->range.first);
    return hole != nullptr && hole->range.first <= entry->range.last;
  };
  for (const auto& entry : entries) passed.pass(entry->range.chain, entry->range.last);
  std::erase_if(entries, std::not_fn(is_in_hole));
  is_busy_ = is_busy_ || !entries.empty();
  if (!obstacles) return entries;
  bool has_moved = false;
  for (const auto& o : *obstacles) {
    const auto& [chain, first, last] = o.range;
    const auto watermark = watermark_for(from, chain);
    const bool is_foreign = log.tops().mark_of(chain) == 0 && passed.mark_of(chain) == 0;
    if (!o.gap || !(watermark ? *watermark < last : is_foreign)) continue;
    passed.pass(chain, last);
    has_moved = true;
  }
  if (!has_moved) passed_.erase(from);
  if (!has_moved && changed_.erase(from) == 0) searched_.insert(from);
  search(from, now);
  return entries;
}

} // namespace hanse::internal
