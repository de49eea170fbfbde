// The workflows of an engine's objects, which the interface calls conversations. Each one that waits has a timer whose
// message is its continuation. The timer is due at the timeout, and is brought forward when enough outcomes are there.
// So a continuation runs exactly once, and is tried again or becomes a dead letter, for the same reasons as any timer.
//
// However a wait ends, a notice follows each open durable call (stored_answers.hpp). It is ahead of all that the object
// sends later, so none of that overtakes a durable call that is postponed. After a timeout it is a recall: the durable
// calls also leave the outbox, and the continuation waits a moment for the word of the asked engines. Otherwise it is a
// parting.
//
// A durable call that is safe to repeat is stored, and is sent again after an error that may pass. The timer is then
// brought forward to the end of a pause.
//
// A backup can lack an answer that its engine had taken. So an engine inquires after its accepted durable calls when it
// starts, and then ever more rarely.
#pragma once

#include "hanse/protocols/turn/internal/object_rows.hpp"
#include "hanse/protocols/turn/internal/turn_outbox.hpp"
#include "hanse/protocols/turn/internal/turn_timers.hpp"

namespace hanse::internal {

/// How long a continuation waits for the answers to its recalls: a quarter of its wait so far, within these bounds.
inline constexpr time_ms recall_wait_min_ms = 250, recall_wait_max_ms = 5000;
inline constexpr time_ms inquiry_pause_min_ms = 5000, inquiry_pause_max_ms = 3'600'000; ///< it doubles with each round
inline constexpr time_ms repeat_pause_min_ms = 100, repeat_pause_max_ms = 60'000; ///< it doubles with each repetition
inline constexpr std::size_t deaf_engines_max = 1024;

/// All functions write to the open turn, and can fail with the errors of the disk. Not thread-safe.
class workflows {
public:
  /// `send_first` puts a message of the object with this key before all others of the open turn.
  /// `exception` is the fault of a handler that has thrown.
  workflows(turn_rows& rows, engine_state& state, turn_timers& timers, audited_outbox& outbox, const time_us& now,
            const fault_body& exception, std::function<void(post, std::string_view key)> send_first)
      : rows_(rows), state_(state), timers_(timers), outbox_(outbox), now_us_(now), exception_(exception),
        send_first_(std::move(send_first)) {}

  /// Stores a workflow of the object `continuation.key`, and returns its durable calls.
  /// Errors: `bad_value`, `too_long`.
  expected<std::vector<post>> begin(std::uint64_t number, conversation_plan plan, const object_message& continuation);

  /// Returns false unless a workflow waits for this outcome from this party.
  expected<bool> take_outcome(const question_id& call_id, const identity& from, const question_outcome& outcome);

  expected<bool> waits_for(const question_id& call_id) const;

  /// Ends the wait like a timeout. Errors: `not_found`.
  expected<unit> cut_short(std::uint64_t number);

  /// The timer with this `continuation` has fired. Erases the workflow, and returns an outcome for each durable call.
  /// Returns none if the workflow has set the timer again, to wait for its recalls.
  expected<std::optional<std::vector<question_outcome>>> finish(std::uint64_t number, byte_view continuation);

  /// Erases the workflow of an object that ends, except for its timer.
  expected<unit> abandon(std::uint64_t number);

  // --- these need no turn ---

  /// Notes what an engine has replied to a durable call. One that does not understand notices gets no more of them.
  void note_reply(const identity& asked, byte_view reply);

  /// Returns the inquiries that are due.
  expected<std::vector<post>> inquire();
  time_ms next_inquiry_ms() const noexcept { return inquiry_ms_; }

private:
  struct open_workflow {
    std::uint64_t number = 0;
    workflow_row row;
    std::size_t stored_size = 0;

    std::string call_key(std::size_t index) const { return outcome_key(number, row.asked.size() + index); }
    std::string timer() const { return object_timer(row.key, object_part::conversation, sortable(number)); }
  };

  time_ms now() const noexcept { return now_us_ / 1000; }
  expected<open_workflow> load(std::uint64_t number) const;
  void store(const open_workflow& c);
  expected<unit> put_outcome(open_workflow& c, std::size_t index, question_outcome outcome);
  expected<unit> plan_repeat(open_workflow& c, std::size_t index, const fault_body& fault);
  expected<unit> repeat(open_workflow c, byte_view continuation);
  bool follow_open_calls(const open_workflow& c, durable_call_notice what);
  expected<unit> withdraw(open_workflow c, workflow_row::stage why, byte_view continuation);
  expected<std::vector<question_outcome>> erase(const open_workflow& c);

  turn_rows& rows_;
  engine_state& state_;
  turn_timers& timers_;
  audited_outbox& outbox_;
  const time_us& now_us_;
  const fault_body& exception_;
  const std::function<void(post, std::string_view key)> send_first_;
  std::set<identity> deaf_engines_; ///< they are not durable

  time_ms inquiry_ms_ = 0, inquiry_pause_ms_ = inquiry_pause_min_ms;
  std::uint64_t inquired_ = 0;               ///< the last workflow of this round so far
  std::uint64_t inquire_up_to_ = UINT64_MAX; ///< later workflows have begun since the last round
};

} // namespace hanse::internal
