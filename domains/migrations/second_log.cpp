// A new log replica of release 0.6 filled a second log beside its tail. This merges the two.
#include "hanse/domains/history/internal/kept_topic.hpp"

namespace hanse::internal {

/// Copies a page of the second log, and ends that log when all of it is committed here.
void kept_topic::take_second_log(time_ms now) {
  while (second_log_ && !is_committing_ && log_->is_committed()) {
    auto page = second_log_->read(second_log_at_, log_page_bytes_max, any_date_ms);
    if (!page) return static_cast<void>(survives(page.error()));
    if (page->entries.empty() && page->obstacles.empty())
      context_.out.ended_log = std::exchange(second_log_, nullptr)->label();
    for (const auto& o : page->obstacles)
      if (o.gap) second_log_at_.pass(o.range.chain, o.range.last);
    for (auto& packed : page->entries) {
      second_log_at_.pass(packed.range.chain, packed.range.last);
      if (const auto entry = open_entry(context_.host.topic, std::move(packed))) import(*entry, now);
    }
  }
}

} // namespace hanse::internal
