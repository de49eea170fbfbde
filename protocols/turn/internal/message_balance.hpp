// The audit of the one-way messages that a durable engine has confirmed, and of its timers. No sender has a copy of
// them. So each one that a turn takes from a sender or from the rows must take effect, be stored again, go to a
// sibling, or become a dead letter. The audit reads what the turn has written, and does not ask turn_fates.hpp.
#pragma once

#include "hanse/protocols/turn/internal/open_turn.hpp"

namespace hanse::internal {

struct message_exits {
  bool has_taken_effect = false; ///< the turn's input has
  bool is_kept = false;          ///< a later turn or a sibling gets the input
  std::size_t passed_on = 0;
  std::uint64_t dead_letter = 0; ///< its number
};

/// Call it while `rows.turn` has the writes of the turn. See crypto/internal/assertions.hpp.
void audit_balance(turn_rows& rows, const open_turn& ended, const message_exits& exits);

} // namespace hanse::internal
