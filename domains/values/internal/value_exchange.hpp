// How two members find the entries that one of them lacks. They compare the hashes of their tables. If these differ,
// each *pulls* from the other: it asks for the parts of the ranges that differ, down to their entries. The other side
// keeps nothing for that. After Meyer, "Range-Based Set Reconciliation" (arXiv 2212.13567).
#pragma once

#include "hanse/domains/values/internal/value_message.hpp"

namespace hanse::internal {

/// An entry waits while it is dated more than this ahead of a node's clock. Larger: a fast clock wins for longer.
/// Smaller: a slow clock delays new values sooner.
inline constexpr time_ms value_lead_ms = 120'000;

/// How far ahead a node takes entries on an introducer's word, which it needs after the clocks were set back.
inline constexpr time_ms value_setback_max_ms = 3'650 * time_ms{86'400'000};

inline constexpr std::size_t pulled_ranges_max = 32'768; ///< an honest peer leaves about half as many open at worst

inline bool is_early(const value_entry& entry, time_ms now) {
  return entry.stamp > stamp_of(now + value_lead_ms);
}

/// Returns the answer to an ask, whose views point into the table. It leaves out the entries that are dated too far
/// ahead, and adds them to `early`.
values_answer answer_ask(const value_table& table, const values_ask& ask, value_list& early);

/// One pull from one peer. Not thread-safe.
class value_pull {
public:
  value_pull(const identity& from, const values_summary& summary, std::uint64_t first_number, time_ms now);

  /// Returns the next ask, or nothing if the pull is complete.
  std::optional<values_ask> next_ask(const value_table& table, time_ms now);

  /// Takes an answer whose entries are in the table now. Returns false if it is not the one that the pull waits for.
  bool take(const values_answer& answer, time_ms now);

  /// Returns the last ask again, or nothing if the peer has been silent for too long.
  std::optional<values_ask> ask_again(time_ms now);
  time_ms asks_again_at() const noexcept { return asked_ms_ + (timeout_ms_ << tries_); }

  /// Whether another peer should get its turn, because this one is silent or never comes to an end.
  bool is_stuck(time_ms now) const noexcept;

  identity peer;
  time_ms since_ms;        ///< as in the peer's summary
  std::size_t early = 0;   ///< entries that the peer has left out
  bool is_complete = true; ///< false: some entries were of authors that this node does not know yet

private:
  std::vector<hashed_range> open_; ///< the last one is next
  values_ask ask_;
  time_ms began_ms_, asked_ms_ = 0, timeout_ms_;
  unsigned tries_ = 0;
};

} // namespace hanse::internal
