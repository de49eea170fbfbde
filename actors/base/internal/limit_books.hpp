// The books of a node's limits, which the machines in all its threads share.
#pragma once

#include "hanse/protocols/wire/capacity.hpp"

namespace hanse::internal {

/// Gives each limit a new, thread-safe book. A node calls this once, before it copies a limit.
void open_books(capacity& limits);

} // namespace hanse::internal
