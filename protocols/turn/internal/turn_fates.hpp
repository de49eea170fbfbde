// What becomes of the input of a turn. These tables are the whole policy, for engines in all languages.
#pragma once

#include <cstdint>

namespace hanse::internal {

/// Says who has a copy of an input, and how it can come again.
enum class input_kind : std::uint8_t {
  unreliable,        ///< it never comes again
  reliable,          ///< a caller waits for its outcome
  numbered,          ///< a durable sender keeps it
  durable_call,      ///< the same, and its asker can deal with an error
  event,             ///< a log has it, so the engine records only its place if it rejects it
  stored_event,      ///< an event that was skipped or is retried from the dead letters, or a gap
  postponed_request, ///< also one that a sibling has passed on
  postponed_event,
  // The engine has the only copy of these:
  timer,     ///< also a continuation, and a postponed one-way message
  skipped,   ///< a one-way message
  forwarded, ///< a one-way message that a sibling has confirmed
};

/// Whether the later events of a topic wait while such an input waits.
constexpr bool holds_up_topic(input_kind kind) {
  return kind == input_kind::event || kind == input_kind::stored_event;
}

enum class turn_result : std::uint8_t {
  succeeded,
  declined, ///< by a handler's own error, by access control, or for want of a handler
  threw,    ///< and has tries left
  failed,   ///< in its last try, or with an error that will come again
  outbox_full,
  quota_full,
};

enum class fate : std::uint8_t {
  done,
  wait,        ///< it comes again later, and this try does not count
  try_again,   ///< at once
  reject,      ///< whoever has the other copy gets the error
  dead_letter, ///< the engine keeps it as a dead letter
  hold,        ///< its object keeps it, and tries it again before any other
};

/// The fates of one kind of input. The constructor makes the compiler ask for each result.
struct fates {
  constexpr fates(fate if_declined, fate if_threw, fate if_failed, fate if_outbox_full, fate if_quota_full)
      : declined(if_declined), threw(if_threw), failed(if_failed), outbox_full(if_outbox_full),
        quota_full(if_quota_full) {}
  fate declined, threw, failed, outbox_full, quota_full;
};

#pragma GCC diagnostic push
#pragma GCC diagnostic error "-Wswitch"
// clang-format off
constexpr fates fates_of(input_kind kind) {
  using enum fate;
  switch (kind) {                          // declined     threw      failed       outbox_full  quota_full
  case input_kind::unreliable:        return {reject,      reject,    reject,      reject,      reject};
  case input_kind::reliable:          return {reject,      try_again, reject,      reject,      reject};
  case input_kind::numbered:          return {reject,      try_again, reject,      wait,        wait};
  case input_kind::durable_call:      return {reject,      try_again, reject,      wait,        reject};
  case input_kind::event:             return {reject,      try_again, reject,      wait,        wait};
  case input_kind::stored_event:      return {reject,      try_again, dead_letter, wait,        wait};
  case input_kind::postponed_request: return {reject,      try_again, reject,      wait,        reject};
  case input_kind::postponed_event:   return {reject,      try_again, dead_letter, wait,        dead_letter};
  case input_kind::timer:             return {dead_letter, try_again, dead_letter, wait,        dead_letter};
  case input_kind::skipped:           return {dead_letter, try_again, dead_letter, dead_letter, dead_letter};
  case input_kind::forwarded:         return {dead_letter, try_again, dead_letter, wait,        wait};
  }
  __builtin_unreachable();
}

constexpr fate fate_of(input_kind kind, turn_result result) {
  switch (result) {
  case turn_result::succeeded:   return fate::done;
  case turn_result::declined:    return fates_of(kind).declined;
  case turn_result::threw:       return fates_of(kind).threw;
  case turn_result::failed:      return fates_of(kind).failed;
  case turn_result::outbox_full: return fates_of(kind).outbox_full;
  case turn_result::quota_full:  return fates_of(kind).quota_full;
  }
  __builtin_unreachable();
}
// clang-format on
#pragma GCC diagnostic pop

/// `object_holds`: the turn is for an object that holds its key after such a failure. It takes over each input that can
/// come again and is not going to wait anyway.
constexpr fate fate_of(input_kind kind, turn_result result, bool object_holds) {
  const auto usual = fate_of(kind, result);
  const bool can_be_held = kind != input_kind::unreliable && usual != fate::done && usual != fate::wait;
  return object_holds && can_be_held ? fate::hold : usual;
}

} // namespace hanse::internal
