// Makes files durable, unless they belong to simulated nodes.
#pragma once

#include <unistd.h>

namespace hanse::internal {

/// Is set while this thread simulates nodes. Their files need not outlive a crash of the machine, and a dozen syncs
/// would be most of a node's start.
inline thread_local bool skips_syncs = false;

/// Calls `fsync`, unless this thread skips syncs.
inline int sync_descriptor(int fd) {
  return skips_syncs ? 0 : ::fsync(fd);
}

} // namespace hanse::internal
