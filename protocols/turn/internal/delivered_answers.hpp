// The stored answers that their askers have taken. An asker that goes back to a backup forgets them, and asks again.
// They take at most a sixteenth of the engine's quota, beside it, and those of the oldest workflows go first.
//
//   row_kind::delivered_answer                            [bytes of all others, complete_since_ms_]
//   row_kind::delivered_answer, workflow, index, asker    a question_outcome
#pragma once

#include "hanse/protocols/turn/internal/stored_answers.hpp"
#include "hanse/protocols/turn/internal/turn_rows.hpp"

namespace hanse::internal {

/// It writes to `rows.next`. All functions can fail with the errors of the disk. Not thread-safe.
class delivered_answers {
public:
  delivered_answers(turn_rows& rows, std::uint64_t quota_bytes) : rows_(rows), bytes_max_(quota_bytes / 16) {}

  expected<unit> load(time_ms now);

  /// Takes the stored answer to `call_id`, which was delivered.
  expected<unit> remember(const envelope& answer, const question_id& call_id, time_ms now);

  /// Returns the answer that was given to a durable call, or `in_doubt` if there is no record of it. Returns none if
  /// the call may date from Hanse 0.5, because such a call can still be open without `find_kept_call`
  /// knowing.
  expected<std::optional<question_outcome>> recollect(const identity& asker, const question_id& call_id) const;

  /// Erases the answers that are too many, or older than `durable_memory_ms`.
  expected<unit> trim(time_ms now);

private:
  void write_total();

  turn_rows& rows_;
  const std::uint64_t bytes_max_;
  std::uint64_t bytes_ = 0;
  time_ms complete_since_ms_ = 0; ///< each later durable call that is still open can be found
  time_ms trim_ms_ = 0;
};

} // namespace hanse::internal
