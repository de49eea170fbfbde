// The limits of a node's links and queues, unless its configuration has others. It does not need CAF.
#pragma once

#include "hanse/transport/pool/pool.hpp"

namespace hanse {

inline pool_config default_node_limits() {
  pool_config limits;
  limits.idle_ms = 300'000;
  limits.queue_messages_max = 4096;
  limits.queue_bytes_max = 16 << 20;
  return limits;
}

} // namespace hanse
