// The durable objects of one engine, for handlers of any language. An object is a few rows (object_rows.hpp), so it
// needs no identity, and costs no memory between its turns. A turn works on at most one object:
//
//   open, then any of set_timer, ask, promise, postpone, done; then close
#pragma once

#include "hanse/protocols/turn/internal/failed_turns.hpp"
#include "hanse/protocols/turn/internal/kept_messages.hpp"
#include "hanse/protocols/turn/internal/workflows.hpp"

namespace hanse::internal {

/// Returns the first message that an object has postponed or put in line, whose number is above `after`.
expected<std::optional<kept_message>> next_waiting_message(const turn_rows& rows, std::string_view key,
                                                           std::uint64_t after);

/// Gives `send` a last answer for each caller that waits for an engine which is deleted. The answers are unreliable,
/// because nothing will be left to repeat them. It reads the rows of all objects. Errors: those of the disk.
expected<unit> for_each_last_answer(const turn_rows& rows, const identity& engine,
                                    const std::function<expected<unit>(post)>& send);

/// All functions write to the open turn, and can fail with the errors of the disk. Not thread-safe.
class turn_objects {
public:
  /// `send` takes what the turn sends.
  turn_objects(turn_rows& rows, engine_header& header, engine_state& state, turn_timers& timers, workflows& waits,
               const time_us& now, limit postponed, std::function<void(post)> send)
      : rows_(rows), header_(header), state_(state), timers_(timers), waits_(waits), now_us_(now),
        postponed_max_(std::move(postponed)), send_(std::move(send)) {}

  // --- for handlers ---

  /// Returns the object's state, which is empty for a new object. Returns none if the handler must not run, because
  /// its message now waits behind postponed ones. Only a caller that will undo the turn may forbid that wait.
  /// Errors: `bad_value`, `too_long`, `permission_denied`.
  expected<std::optional<bytes>> open(std::string_view key, bool may_wait = true);

  /// Returns what `open` would, and changes nothing.
  expected<std::optional<bytes>> peek(std::string_view key) const;

  /// `state`: none if it has not changed. Errors: `too_long`, `table_full` (the quota).
  expected<unit> close(std::optional<bytes> state);

  /// Errors of these four: `permission_denied` (no object is open, or it is done), `bad_value`, `too_long`.
  expected<unit> set_timer(std::string_view name, time_ms delay_ms, std::string handler, bytes arguments);
  expected<unit> cancel_timer(std::string_view name);
  expected<unit> ask(conversation_plan plan);
  expected<std::uint64_t> promise(); ///< returns a number for `answer`, which is 0 if no caller waits

  /// Returns the number that `promise` will return in this turn, so that a program need not wait for it.
  /// Errors: `permission_denied`, and `table_full` if the promise would exceed the quota now.
  expected<std::uint64_t> reserve_promise();

  /// Keeps the turn's message until the object's state changes. Of those that are `in_line`, only the first is tried.
  /// Errors: as above, `rate_limited`, `table_full`.
  expected<unit> postpone(bool in_line = false);

  /// From now on, a turn that fails holds its key. Those that have failed before this start are tried at once, because
  /// the start may have mended them.
  expected<unit> hold_failed();

  /// `close` erases the object with its timers and workflows, and breaks its promises.
  expected<unit> done();

  /// Answers a promise of any object. `types` names the results for a caller that does not know them.
  /// Errors: `not_found`.
  expected<unit> answer(std::string_view key, std::uint64_t promise, const question_outcome& outcome,
                        const std::string& types = {});

  // --- for the turn_machine ---

  /// The message of the open turn. It must stay until `end_turn`.
  void begin_turn(const inbound* message) noexcept {
    turn_.message = message;
    turn_.is_own = is_object_message(message->message);
  }

  /// Returns the message for which a timer of an object stands, if there still is one. `own` is any message of the
  /// engine to itself.
  expected<std::optional<inbound>> fire(const object_row_name& timer, byte_view body, const inbound& own);

  /// Erases the postponed message that the turn has handled.
  expected<unit> finish_turn();
  void end_turn() { turn_ = {}; }

  bool has_turn() const noexcept { return turn_.is_for_object || turn_.is_own; } ///< the open turn is that of an object
  bool keeps_message() const noexcept { return turn_.is_promised || turn_.is_postponed || turn_.has_let_go; }
  const std::vector<envelope>& answered_with_keys() const noexcept { return turn_.answered_with_keys; }
  bool has_new_call() const noexcept { return turn_.message && !turn_.retried && !turn_.is_own; } ///< no timer or retry
  bool has_promised() const noexcept { return turn_.is_promised; }
  std::optional<std::string> key_of_turn() const;

  /// Returns the key that the open turn holds if it fails. A caller gets an error that was foreseen at once. But nobody
  /// waits for that of a timer or a continuation, and a state that does not fit its type is not the message's fault.
  std::optional<std::string> key_to_hold(const error& why, bool is_unforeseen) const;

  /// Keeps the message of a turn that has failed before, and is open again. Errors: `rate_limited` and
  /// `table_full`, after which the turn can go on.
  expected<unit> hold(const std::string& key, const error& why);

  /// Whether a message may wait only behind others, so that no handler has postponed it yet.
  expected<bool> may_be_untried(const object_row_name& kept) const;

  /// Erases a message that waits for the object with this key.
  expected<unit> take_back(std::string_view key, const kept_message& kept);

  // --- for key_moves ---

  const inbound* message() const noexcept { return turn_.message; }
  bool has_new_own_message() const noexcept { return turn_.is_own && !turn_.retried; }

  /// The turn may postpone its message beyond the limits and the quota.
  void waive_limits() noexcept { turn_.has_no_limits = true; }

  /// Another engine answers the turn's message. Returns whether it is a durable call for which nobody waits.
  expected<bool> let_go();

  /// The postponed messages of the key wait for so long, or until `go_on`, and new ones wait behind them.
  expected<unit> hold_back(std::string_view key, time_ms delay_ms);
  expected<unit> go_on(std::string_view key);
  void leave_postponed() noexcept { turn_.is_postponed = true; } ///< the message that the turn was to try again

  /// Postpones a message that was postponed before, beyond any limit.
  expected<unit> put_back(std::string_view key, const inbound& in, bool is_unawaited);

  /// Whether a postponed message is a timer that was cancelled or set again, or belongs to an object that has ended.
  expected<bool> is_cancelled(std::string_view key, const kept_message& kept) const;

  /// Refuses a request whose deadline has passed, and returns whether it has. It has been waiting since `since_ms`.
  bool refuse_if_late(const envelope& kept, time_ms since_ms) const;

  // --- for operators ---

  workflows& waits() noexcept { return waits_; }

  /// Tries the message of a failed turn at once, or refuses it. Errors: `not_found`.
  expected<unit> decide_on_failed(std::uint64_t number, bool tries_again);

  /// Replaces the state of an object, or makes one. Errors: those of `open` and `close`.
  expected<unit> set_state(std::string_view key, bytes state);

  /// Erases an object as `done` does, and refuses its postponed messages. Errors: `not_found`.
  expected<unit> erase(std::string_view key);

  /// Refuses the messages of a node that any object has postponed. It reads the rows of all objects.
  expected<unit> drop_postponed(const identity& node, const error& why);

  /// Tells the sender of a dropped message once, if it waits for an answer.
  void refuse(const envelope& kept, const error& why) const;

  /// Errors: `stale` if the object of a dead letter has ended.
  expected<unit> check_alive(byte_view message) const;

private:
  struct open_object {
    std::string key;
    object_head head;
    std::size_t stored_size = 0;
    bool is_dirty = false, is_done = false, is_closed = false;
  };
  struct object_turn {
    const inbound* message = nullptr;
    std::optional<open_object> object = {};
    std::optional<kept_message> retried = {}; ///< the postponed message that this turn tries again
    std::string retried_key = {};
    std::uint64_t reserved_promise = 0;
    std::vector<envelope> answered_with_keys = {}; ///< the promised requests that have idempotency keys
    bool is_for_object = false, is_own = false, is_promised = false, is_postponed = false, has_failed = false;
    bool is_withdrawn = false; ///< the handler has postponed a durable call for which nobody waits
    bool has_let_go = false, has_no_limits = false;
  };

  expected<open_object> load(std::string_view key) const;
  void store(const open_object& object);
  expected<bool> must_wait(const open_object& object) const;
  expected<open_object*> living();
  object_message message_of(const open_object& object, std::string handler, bytes arguments) const;
  expected<unit> claim_quota(open_object& object, const inbound& in);
  expected<unit> erase_expired(open_object& object);
  expected<std::uint64_t> keep_postponed(open_object& object, object_part part);
  expected<kept_message> add_postponed(open_object& object, object_part part, inbound in);
  expected<std::uint32_t> count_postponed(std::string_view key, const identity& sender, int change);
  expected<std::optional<kept_message>> next_to_try(std::string_view key, std::uint64_t after) const;
  expected<std::optional<inbound>> next_postponed(std::string_view key, byte_view cursor);
  expected<unit> erase_belongings(open_object& object);
  expected<unit> erase_postponed(std::string_view key, const kept_message& kept);
  expected<std::string> row_of_postponed_timer(const kept_message& kept) const;
  expected<unit> retry_postponed(std::string_view key, std::uint64_t after);
  expected<unit> release(std::string_view key, std::uint64_t number);

  turn_rows& rows_;
  engine_header& header_;
  engine_state& state_;
  turn_timers& timers_;
  workflows& waits_;
  const time_us& now_us_;
  const limit postponed_max_;
  const std::function<void(post)> send_;
  bool holds_failed_ = false;
  time_ms expired_erased_ms_ = 0;
  object_turn turn_;
};

} // namespace hanse::internal
