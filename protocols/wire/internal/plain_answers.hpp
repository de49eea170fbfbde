// Large answers to a request without a call header. Such a request does not say whether its caller can put pieces
// together, so the pieces ask for that by their protocol.
#pragma once

#include "hanse/protocols/wire/envelope.hpp"

namespace hanse::internal {

/// The protocol of these pieces. Only the engines of programs take it.
inline const protocol_id& plain_answers_protocol() {
  static const protocol_id p{"hanse.answers", 1, 0};
  return p;
}

} // namespace hanse::internal
