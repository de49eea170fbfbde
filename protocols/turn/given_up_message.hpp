// A reliable message that a durable engine has stopped sending. The engine keeps it until it is sent again or dropped.
#pragma once

#include "hanse/protocols/wire/envelope.hpp"

namespace hanse {

/// A dead letter.
struct given_up_message {
  std::uint64_t number = 0; ///< identifies it at its engine, and rises from one to the next
  time_ms at_ms = 0;        ///< when it was given up
  identity receiver;        ///< for a timer, the engine itself
  protocol_id protocol;
  error why;  ///< with `in_doubt`, the receiver may have handled it; any other code is a refusal
  bytes body; ///< the arguments, for `decode_body`
};

} // namespace hanse
