// How durable objects and their workflows are stored. All that an object owns can be found from its key:
//
//   row_kind::object, key, 0, 'h'           its object_head
//                             'a', number   a request that it has promised to answer (kept_messages.hpp)
//                             'p', number   a message that it has postponed (likewise)
//                             'c', sender   how many of those are from this sender
//                             't', name     the number of the message of this timer, while that is postponed
//   row_kind::ordered, key, 0, 'l', number  a postponed message that waits in line
//                              'f'          the postponed message whose turn has failed (failed_turns.hpp)
//   a timer named 0xff, key, 0, 't', name   an object_message; no name of a user's timer begins with 0xff
//                             'w', number   the same for a workflow, which is due at its timeout
//                             'r'           the last postponed message that was tried again since the state changed
//   row_kind::workflow, number          a workflow_row, so that an answer finds its object
//   row_kind::outcome, number, index        a question_outcome
//   row_kind::outcome, number, count + index   [protocol, body] of a durable call that is safe to repeat
#pragma once

#include "hanse/protocols/turn/internal/turn_rows.hpp"
#include "hanse/protocols/turn/object_message.hpp"

namespace hanse::internal {

/// The letters are stored.
enum class object_part : char {
  head = 'h',
  promise = 'a',
  postponed = 'p',
  in_line = 'l',
  failed = 'f',
  postponed_by = 'c',
  timer = 't',
  conversation = 'w',
  retry = 'r',
};

std::string object_row(std::string_view key, object_part part, std::string_view rest = {});

/// Returns what the names of all timers of an object begin with.
std::string object_timer_prefix(std::string_view key);
std::string object_timer(std::string_view key, object_part part, std::string_view rest = {});

struct object_row_name {
  std::string_view key;
  object_part part;
  std::string_view rest;
};

/// Returns none for a row of another kind.
std::optional<object_row_name> parse_object_row(std::string_view row);

/// Whether the row has a message that was postponed or skipped.
bool is_row_of_waiting_message(std::string_view row);

/// Returns none for the timer of an engine.
std::optional<object_row_name> parse_object_timer(std::string_view name);

struct object_head {
  std::uint64_t born = 0; ///< in microseconds; 0: there is no object, only messages that wait for one
  std::uint32_t postponed = 0;
  bytes state = {}; ///< one msgpack value; empty: that of a new object
};
bytes encode(const object_head& head); ///< empty if there is nothing to store
expected<object_head> decode_object_head(byte_view value);

struct workflow_row {
  enum class stage : std::uint8_t { waits, has_enough, was_ended, timed_out };
  enum class heard : std::uint8_t { nothing, answer, error, error_until_repeat };

  std::string key;
  std::uint32_t enough = 0; ///< 0: all outcomes
  stage at = stage::waits;
  std::vector<identity> asked = {};
  std::vector<heard> outcomes = {}; ///< one for each of `asked`
  time_ms timeout_at_ms = 0;        ///< 0 unless a call is safe to repeat, and then the timer may be due earlier
  time_ms pause_ms = 0;             ///< before the next repetition

  bool is_open(std::size_t i) const {
    return outcomes[i] == heard::nothing || outcomes[i] == heard::error_until_repeat;
  }

  /// Whether further outcomes would not change the decision.
  bool is_complete() const;
};
bytes encode(const workflow_row& row);
expected<workflow_row> decode_workflow_row(byte_view value);

inline std::string workflow_key(std::uint64_t number) {
  return row_key(row_kind::workflow, sortable(number));
}

inline std::string outcome_key(std::uint64_t number, std::size_t index) {
  return row_key(row_kind::outcome, sortable(number), sortable(index));
}

} // namespace hanse::internal
