// Decides from signed facts which events the keepers lack that a subscriber cannot ask.
#pragma once

#include "hanse/domains/history/internal/log_context.hpp"

namespace hanse::internal {

/// Serves one decision. The company and the obstacles must outlive it.
class absent_keepers {
public:
  absent_keepers(const log_company& company, bool insists, time_ms now)
      : company_(company), insists_(insists), now_(now) {}

  void note_absence(const identity& keeper) { absent_.push_back(keeper); }

  /// The empty identity stands for this node.
  void note_answer(const identity& keeper, const std::vector<log_obstacle>& obstacles) {
    answers_.emplace_back(keeper, &obstacles);
  }

  bool empty() const noexcept { return absent_.empty(); }

  /// Returns the beginnings of the gaps, as far as all absent keepers lack them.
  std::vector<entry_ptr> lacked_parts(const std::vector<entry_ptr>& gaps) const;

  /// Whether they lack the first event of each gap that a keeper has named in its answer.
  bool lack_all_that_others_lack() const;

private:
  std::uint64_t lacked_until(const chain_range& range, time_ms stored_ms) const;
  bool is_beyond_retention(const chain_range& range, time_ms stored_ms, const topic_retention& retention) const;

  const log_company& company_;
  const bool insists_; ///< the subscriber
  const time_ms now_;
  std::vector<identity> absent_;
  std::vector<std::pair<identity, const std::vector<log_obstacle>*>> answers_;
};

} // namespace hanse::internal
