// A message on its way out of this node that is not signed yet: the element of the queues of pool and outbox. The
// outbox signs messages in batches.
#pragma once

#include "hanse/crypto/keys.hpp"
#include "hanse/protocols/wire/envelope.hpp"

#include <optional>

namespace hanse {

/// Moved by value; the body is shared.
struct outbound {
  envelope message;
  std::optional<key_pair> signer; ///< the key of message.source
  std::size_t count = 1;          ///< above 1: a burst (protocols/wire/burst.hpp), which only links carry
  bool dials = true;              ///< false: dropped unless the node has a link, or is changing to a better one
  identity node = {};             ///< the next hop of a message that does not dial
  time_ms posted_ms = 0;          ///< when the router passed it on
  bool is_patient = false;        ///< taken out of `message.transport`, which holds only what travels
  bool needs_session = false;     ///< its carrier makes a session first, as that of datagrams does
};

/// The bytes that a queue counts for a message: at least as many as it has on the wire.
inline std::size_t queue_cost(const outbound& m) noexcept {
  return encoded_size_max(m.message);
}

} // namespace hanse
