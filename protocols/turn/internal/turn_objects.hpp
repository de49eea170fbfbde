// The durable objects of one engine, for handlers of any language. An object is a few rows (object_rows.hpp), so it
// needs no identity, and costs no memory between its turns. A turn works on at most one object:
//
//   open, then any of set_timer, ask, promise, postpone, done; then close
#pragma once

#include "hanse/protocols/turn/internal/conversations.hpp"
#include "hanse/protocols/turn/internal/kept_messages.hpp"

namespace hanse::internal {

/// All functions write to the open turn, and can fail with the errors of the disk. Not thread-safe.
class turn_objects {
public:
  /// `send` takes what the turn sends.
  turn_objects(turn_rows& rows, engine_header& header, engine_state& state, turn_timers& timers, const time_us& now,
               limit postponed, std::function<void(post)> send)
      : rows_(rows), header_(header), state_(state), timers_(timers), now_us_(now),
        postponed_max_(std::move(postponed)), send_(std::move(send)) {}

  // --- for handlers ---

  /// Returns the object's state, which is empty for a new object. Returns none if the handler must not run, because
  /// its message now waits behind postponed ones. Errors: `bad_value`, `too_long`, `permission_denied`.
  expected<std::optional<bytes>> open(std::string_view key);

  /// `state`: none if it has not changed. Errors: `too_long`, `table_full` (the quota).
  expected<unit> close(std::optional<bytes> state);

  /// Errors of these four: `permission_denied` (no object is open, or it is done), `bad_value`, `too_long`.
  expected<unit> set_timer(std::string_view name, time_ms delay_ms, std::string handler, bytes arguments);
  expected<unit> cancel_timer(std::string_view name);
  expected<unit> ask(conversation_plan plan);
  expected<std::uint64_t> promise(); ///< returns a number for `answer`, which is 0 if no caller waits

  /// Keeps the turn's message until the object's state changes. Errors: as above, `rate_limited`, `table_full`.
  expected<unit> postpone();

  /// `close` erases the object with its timers and conversations, and breaks its promises.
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
  expected<std::optional<inbound>> fire(const object_timer_name& timer, byte_view body, const inbound& own);

  /// Erases the postponed message that the turn has handled.
  expected<unit> finish_turn();
  void end_turn() { turn_ = {}; }

  bool has_turn() const noexcept { return turn_.is_for_object || turn_.is_own; } ///< the open turn is that of an object
  bool keeps_message() const noexcept { return turn_.is_promised || turn_.is_postponed; }

  conversations& waits() noexcept { return waits_; }

  /// Erases an object as `done` does, and refuses its postponed messages. Errors: `not_found`.
  expected<unit> erase(std::string_view key);

  /// Refuses the messages of a node that any object has postponed. It reads the rows of all objects.
  expected<unit> drop_postponed(const identity& node, const error& why);

  /// Tells the sender of a dropped message once, if it waits for an answer.
  void refuse(const envelope& kept, const error& why) const;

  /// Errors: `stale` if the object of a given-up message has ended.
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
    bool is_for_object = false, is_own = false, is_promised = false, is_postponed = false;
  };

  expected<open_object> load(std::string_view key) const;
  void store(const open_object& object);
  expected<open_object*> living();
  object_message message_of(const open_object& object, std::string handler, bytes arguments) const;
  expected<unit> keep_postponed(open_object& object);
  expected<std::uint32_t> count_postponed(std::string_view key, const identity& sender, int change);
  expected<std::optional<inbound>> next_postponed(std::string_view key, byte_view cursor);
  expected<unit> erase_belongings(open_object& object);
  expected<unit> erase_postponed(std::string_view key, const kept_message& kept);
  expected<std::string> row_of_postponed_timer(const kept_message& kept) const;
  expected<unit> retry_postponed(std::string_view key, std::uint64_t after);

  turn_rows& rows_;
  engine_header& header_;
  engine_state& state_;
  turn_timers& timers_;
  const time_us& now_us_;
  const limit postponed_max_;
  const std::function<void(post)> send_;
  conversations waits_{rows_, state_, timers_};
  object_turn turn_;
};

} // namespace hanse::internal
