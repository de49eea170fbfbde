// Shares the messages to a domain among its members, by how each of them has answered this node. Part of
// group_table.hpp.
#pragma once

#include "hanse/transport/router/directory.hpp"

namespace hanse {

inline constexpr std::size_t member_loads_max = 16'384; ///< members, for each protocol; a full table is cleared

/// A member counts as slow if it takes this many times as long as the quickest, and `slow_margin_us` more. Smaller:
/// noise takes members out of their turn. Larger: slow members add to the callers' waits.
inline constexpr std::uint64_t slow_factor = 3;
inline constexpr time_us slow_margin_us = 500;

/// One call in so many goes to a slow member, to find out whether it has recovered. Below 100, these calls would show
/// in the 99th percentile.
inline constexpr std::uint64_t slow_probe_calls = 128;

inline constexpr time_ms refusal_memory_ms = 1000; ///< how long a member that has refused a message is asked last

/// A member that fails so many calls in a row, or leaves one unanswered, is asked last. Smaller: the errors of callers
/// take healthy members out of their turn.
inline constexpr std::uint32_t member_failures_max = 5;
/// It gets one call after a pause, which doubles while these calls fail.
inline constexpr time_ms member_pause_min_ms = 1000, member_pause_max_ms = 8000;
/// After an unanswered call, the pause is so many times as long as the caller has waited, up to the limit.
inline constexpr time_ms member_pause_per_wait = 10, silent_member_pause_max_ms = 60'000;
inline constexpr time_ms served_memory_ms = 5000; ///< how long an answer proves that a member serves the domain

class member_load {
public:
  /// Both must outlive it.
  member_load(const router_scope& scope, const directory& known) : scope_(scope), directory_(known) {}

  /// Sorts the members for `message`, best first. Removes those that are gone and could not do the work anyway.
  /// Returns whether any of them advertises an engine with the message's protocol.
  bool order(const envelope& message, std::vector<route>& members);

  // For each copy, call `sent`, and then one of the others. `node` is none for this node.
  void sent(const envelope& message, const identity& node);
  void answered(const envelope& message, const identity& node, time_us sent_us);
  void refused(const envelope& message, const identity& node); ///< or it was not reached
  void failed(const envelope& message, const identity& node);  ///< its engine has answered with an error
  void missed(const envelope& message, const identity& node, time_us sent_us); ///< it has not answered in time
  void abandoned(const envelope& message, const identity& node);

  /// Whether the member has an engine for the protocol, but has not shown lately that this one serves the domain.
  bool is_untried(const envelope& message, const identity& node);

private:
  struct load {
    std::array<time_us, 4> latest{}; ///< times of its last answers
    std::uint64_t answers = 0;
    std::uint64_t open = 0;      ///< copies without an outcome
    std::uint64_t last_copy = 0; ///< the number of the last copy that it got
    time_us awaited_us = 0;      ///< since when its next answer is awaited, if it has open copies
    time_ms refuses_until = 0, serves_until = 0;
    std::uint32_t failures = 0; ///< in a row, up to member_failures_max
    time_ms pause_ms = 0, paused_until = 0;

    bool is_failing(time_ms now) const { return failures == member_failures_max && (now < paused_until || open > 0); }
    time_us silence(time_us now) const { return open > 0 ? now - awaited_us : 0; }
    void pause(time_ms now, time_ms at_least_ms);

    /// The shortest of the latest times, so that one long job does not count. None before the first answer.
    std::optional<time_us> answer_time() const;
  };

  load& load_of(const envelope& message, const identity& node);

  const router_scope& scope_;
  const directory& directory_;
  std::map<std::tuple<identity, identity, std::string>, load> loads_; ///< by domain, member and protocol name
  std::uint64_t copies_ = 0;
};

} // namespace hanse
