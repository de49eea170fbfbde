// Decides from signed facts which events the replicas lack that a subscriber cannot ask.
#pragma once

#include "hanse/domains/history/internal/log_context.hpp"

namespace hanse::internal {

/// Serves one decision. The peers and the obstacles must outlive it.
class absent_replicas {
public:
  absent_replicas(const log_peers& peers, bool insists, time_ms now) : peers_(peers), insists_(insists), now_(now) {}

  void note_absence(const identity& replica) { absent_.push_back(replica); }

  /// The empty identity stands for this node.
  void note_answer(const identity& replica, const std::vector<log_obstacle>& obstacles) {
    answers_.emplace_back(replica, &obstacles);
  }

  bool empty() const noexcept { return absent_.empty(); }

  /// Returns the beginnings of the gaps, as far as all absent replicas lack them.
  std::vector<entry_ptr> lacked_parts(const std::vector<entry_ptr>& gaps) const;

  /// Whether they lack the first event of each gap that a replica has named in its answer.
  bool lack_all_that_others_lack() const;

private:
  std::uint64_t lacked_until(const chain_range& range, time_ms stored_ms) const;
  bool is_beyond_retention(const chain_range& range, time_ms stored_ms, const topic_retention& retention) const;

  const log_peers& peers_;
  const bool insists_; ///< the subscriber
  const time_ms now_;
  std::vector<identity> absent_;
  std::vector<std::pair<identity, const std::vector<log_obstacle>*>> answers_;
};

} // namespace hanse::internal
