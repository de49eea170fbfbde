// Records how each member of a group or a domain has answered this node: its open calls, its speed, and a circuit
// breaker. The group table reports the events, and protocols/routing/internal/ranking.hpp orders the members by the
// result. Part of directory.hpp.
#pragma once

#include "hanse/protocols/routing/routing.hpp"
#include "hanse/transport/router/router_scope.hpp"

namespace hanse {

inline constexpr std::size_t member_records_max = 16'384; ///< members, for each service; a full table is cleared

inline constexpr time_ms refusal_memory_ms = 1000; ///< how long a member that has refused a message is asked last

/// A member that fails so many calls in a row, or leaves two unanswered, is asked last. Smaller: the errors of callers
/// take healthy members out of their turn.
inline constexpr std::uint32_t member_failures_max = 5;
/// It gets one call after a pause, which doubles while these calls fail.
inline constexpr time_ms member_pause_min_ms = 1000, member_pause_max_ms = 8000;
/// After an unanswered call, the pause is so many times as long as the caller has waited, up to the limit.
inline constexpr time_ms member_pause_per_wait = 10, silent_member_pause_max_ms = 60'000;
inline constexpr time_ms served_memory_ms = 5000; ///< how long an answer proves that a member serves the domain

/// A member is stalled if it has got two calls since its last answer, and the first has waited three times as long as
/// its slowest recent answer took, plus this margin. Smaller: a hiccup costs a member its place. Larger: more calls
/// wait for one that hangs.
///
/// A long job looks like a hang until it ends. So the call may use a tenth of its time if there is a reason to expect
/// one: the member has given few answers, or the call allows more time than the last one that it has answered. A member
/// that has never answered may use half of the call's time.
inline constexpr time_ms stall_margin_ms = 500;

/// For so long, a long job counts as a recent answer, up to a tenth of a call's time. Smaller: a member with rare long
/// jobs loses its place during each of them. Larger: after one slow answer, a hang is noticed late for longer.
inline constexpr time_ms long_job_memory_ms = 600'000;

/// Each hedged call to a service earns a tenth of a second copy, and so many copies can be saved up. Larger: a service
/// that has paused gets more extra work just when it must catch up. Smaller: fewer calls get past a member that hangs.
inline constexpr std::uint32_t calls_per_hedge = 10, saved_hedges_max = 10;

class member_history {
public:
  /// A group, or the engines of a domain that speak one protocol.
  struct service {
    identity destination;
    std::string protocol; ///< its name; empty for a group
    friend auto operator<=>(const service&, const service&) = default;
  };

  /// `scope` must outlive it.
  explicit member_history(const router_scope& scope) : scope_(scope) {}

  /// Returns what the member's answers say. The fields about its engines and its node keep their defaults.
  member_status status_of(const service& s, const identity& member) const;

  /// Returns route_request::tie for the next message. It counts the messages, so that `why` can foretell the choice,
  /// and begins at a number of this node's own, so that callers do not all begin with one member.
  std::uint64_t next_tie(const service& s) const;
  void count_message(const service& s);

  // For each copy, call `sent`, and then one of the others. A member is an engine of a group, or a node of a domain.
  void sent(const service& s, const identity& member, time_ms ttl_ms);
  void answered(const service& s, const identity& member, time_us sent_us, time_ms ttl_ms);
  void refused(const service& s, const identity& member); ///< or it was not reached
  void failed(const service& s, const identity& member);  ///< its engine has answered with an error
  void missed(const service& s, const identity& member, time_us sent_us, std::span<const identity> others);
  void abandoned(const service& s, const identity& member);

  /// The member has not answered in time, and the copy stays open; `missed` also closes it. The second time in a row,
  /// the member is paused, unless it has answered a later call, or the `others` that could have taken the call are all
  /// behind, too.
  void overdue(const service& s, const identity& member, time_us sent_us, std::span<const identity> others);

  /// The answer to a missed call has come after all. So the member is slow rather than hanging, and its pause is short.
  void answered_late(const service& s, const identity& member);

  /// The member may have restarted, so it gets its next trial call at once. A `protocol` limits that to one service of
  /// each domain.
  void allow_trial(const identity& member, std::string_view protocol = {});

  void earn_hedge(const service& s); ///< for each hedged call
  bool take_hedge(const service& s); ///< returns whether the budget allows a second copy

  /// Whether the member has shown lately that one of its engines serves the domain.
  bool has_served(const service& s, const identity& member) const;

private:
  struct load {
    std::array<time_us, 4> latest{}; ///< times of its last answers
    std::uint64_t answers = 0;
    std::uint64_t open = 0;       ///< copies without an outcome
    std::uint64_t last_copy = 0;  ///< the number of the last copy that it got
    time_us awaited_us = 0;       ///< since when its next answer is awaited, if it has open copies
    std::uint64_t unanswered = 0; ///< open copies that it has got since its last answer
    time_us first_unanswered_us = 0, last_sent_us = 0;
    time_ms first_unanswered_ttl_ms = 0, last_answered_ttl_ms = 0;
    time_ms longest_job_ms = 0, longest_job_until = 0; ///< see long_job_memory_ms
    time_ms refuses_until = 0, serves_until = 0;
    std::uint32_t failures = 0; ///< in a row, up to member_failures_max
    time_ms pause_ms = 0, paused_until = 0;
    bool is_silent = false;                 ///< its pause is for a missed call, and not for errors
    time_us answered_us = 0, missed_us = 0; ///< when it has last answered a call, and missed one
    time_us newest_answered_call_us = 0;    ///< when the newest call that it has answered was sent

    void note_answer(time_us now);
    void pause(time_ms now, time_ms at_least_ms);
    void end_pause();
    time_ms long_job_allowance_ms() const;
    bool is_behind(time_us since_us, time_us now) const;
  };
  struct service_load {
    std::uint64_t messages = 0;
    std::uint32_t hedge_credit = saved_hedges_max * calls_per_hedge; ///< in calls
    std::map<identity, load> members;
  };

  const load* find(const service& s, const identity& member) const;
  load& load_of(const service& s, const identity& member);
  load& close_copy(const service& s, const identity& member);

  const router_scope& scope_;
  std::map<service, service_load> services_;
  std::size_t members_ = 0; ///< of all services
  std::uint64_t copies_ = 0;
};

} // namespace hanse
