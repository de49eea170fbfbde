// How dead letters are stored, the messages that a durable engine could not handle or deliver. A row is [time, fault,
// envelope], and has the sender's node as well if the engine had confirmed the message. An event has its topic in that
// place.
#pragma once

#include "hanse/protocols/routing/local_messages.hpp"
#include "hanse/protocols/turn/given_up_message.hpp"
#include "hanse/protocols/turn/internal/engine_state.hpp"
#include "hanse/protocols/turn/object_message.hpp"

namespace hanse::internal {

struct dead_letter_row {
  time_ms at_ms = 0;
  fault_body why;
  envelope message;
  identity node = {};
};

inline std::string dead_letter_key(std::uint64_t number) {
  return row_key(row_kind::dead_letter, sortable(number));
}

bytes encode(const dead_letter_row& row);
expected<dead_letter_row>
decode_dead_letter_row(byte_view value); ///< errors: those of decode_fault and decode_envelope

/// An entry in the list of the last inputs that have failed. Releases up to 0.10 have also listed the events that named
/// no handler, each with a number and its topic. An operator can retry such an event for as long as it is in the list.
struct set_aside_row {
  std::uint64_t count = 0; ///< of all entries so far
  time_ms at_ms = 0;
  identity source;
  byte_view reason, body;
  std::uint64_t number = 0;
  identity topic;
};

expected<set_aside_row> decode_set_aside_row(byte_view value); ///< errors: those of msgpack_reader

/// Returns at most `limit` messages whose numbers are above `after`, oldest first.
expected<std::vector<given_up_message>> scan_dead_letters(const turn_rows& rows, std::uint64_t after,
                                                          std::size_t limit);

struct dead_letter {
  post message;  ///< as a new one
  identity node; ///< of its sender, if the engine had confirmed it
  turn_rows::list rows;
  bool is_set_aside = false;              ///< it is an event of a set_aside_row, which takes no quota
  std::optional<std::string> listed = {}; ///< the key of the set_aside_row that tells of it, and goes with it

  bool is_for_object() const { return message.message.protocol == object_protocol(); }
  bool is_event() const { return node == message.message.destination; }
};

/// The dead letters of a running engine. Functions can fail with the errors of the disk. Not thread-safe.
class dead_letters {
public:
  dead_letters(turn_rows& rows, engine_header& header, engine_state& state)
      : rows_(rows), header_(header), state_(state) {}

  /// Adds a message to the next commit, even beyond the quota. Returns its bytes.
  std::size_t keep(envelope message, fault_body why, const identity& node, std::uint64_t now_us);

  /// Adds a message to the list of the last ones that have failed, in the open turn. That is never its only copy.
  void note_failed(const envelope& message, const error& why, time_ms now);

  /// Returns the event of a set_aside_row, with the protocol of `pattern`. Error: `not_found`.
  expected<dead_letter> read_skipped_event(std::uint64_t number, const envelope& pattern) const;

  expected<dead_letter> read(std::uint64_t number) const; ///< error: `not_found`
  expected<unit> erase(const dead_letter& kept);          ///< in the open turn
  void erase_between_turns(const dead_letter& kept);      ///< precondition: it has no node
  expected<unit> drop_all_of(const identity& node);

  /// Returns whether the engine may have to be told of a dead letter, once after each `keep` or `set_notice_due`.
  bool take_notice_due() noexcept { return std::exchange(is_notice_due_, false); }
  void set_notice_due() noexcept { is_notice_due_ = true; }

  /// A call that a message of `node` has caused has become a dead letter.
  void blame(const identity& node, const envelope& call);

  /// Error: `table_full` if there is no quota for further calls that `node` causes, should they become dead letters.
  expected<unit> check_quota_for_calls(const account& node) const;

private:
  turn_rows& rows_;
  engine_header& header_;
  engine_state& state_;
  std::map<identity, std::size_t> caused_by_; ///< bytes for each node, since a dead letter was last erased
  bool is_notice_due_ = false;
};

} // namespace hanse::internal
