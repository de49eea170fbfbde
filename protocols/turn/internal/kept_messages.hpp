// Messages that a turn has taken from their senders and stored without handling them: those that an engine has skipped
// or an object has postponed. A row is [id, node, envelope], and its key ends with a number that rises with time.
//
// The durable call of an object can also be found by its id, through a row that is [], or [true] once nobody waits for
// its answer. The key of that row is
//   row_kind::index, asker, workflow, index, the key of the message's row
#pragma once

#include "hanse/protocols/routing/local_messages.hpp"
#include "hanse/protocols/turn/internal/engine_state.hpp"

namespace hanse::internal {

struct kept_message {
  std::string row;
  std::uint64_t number = 0;
  inbound in;
};

/// Stores a message in the open turn, even beyond the quota, and charges its node. A message that was stored before
/// takes nothing from the node's share. Errors: `table_full`, those of the disk.
expected<unit> keep_message(engine_state& state, const std::string& prefix, std::uint64_t number, const inbound& in);

/// Returns the first message with this prefix whose number is above `after`. Errors: those of the disk.
expected<std::optional<kept_message>> next_kept_message(const turn_rows& rows, const std::string& prefix,
                                                        std::uint64_t after);

/// Errors: those of the disk, and of decode_envelope.
expected<kept_message> read_kept_message(const turn_rows& rows, std::string row, byte_view value);

/// Errors: those of the disk.
expected<std::optional<kept_message>> find_kept_call(const turn_rows& rows, const identity& asker,
                                                     const question_id& call_id);

/// Errors of these two: those of the disk.
expected<unit> set_unawaited(engine_state& state, const kept_message& call);
expected<bool> is_unawaited(const turn_rows& rows, const kept_message& kept);

/// Errors: those of the disk.
expected<unit> erase_kept_message(engine_state& state, const kept_message& kept);

/// Returns a request without what only its handler needs, so that it can be answered later.
inbound without_arguments(const inbound& request);

/// Returns how much of its sender's share a stored message takes.
std::int64_t kept_cost(const envelope& message);

} // namespace hanse::internal
