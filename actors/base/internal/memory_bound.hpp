// Where a bound on memory comes from, and how the queues follow it that internal::capacity does not list.
#pragma once

#include "hanse/protocols/wire/capacity.hpp"

#include <algorithm>

namespace hanse::internal {

/// Returns the lowest limit on memory of this process's control group and of the groups above it, or 0 without one.
std::uint64_t memory_of_control_group();

/// Returns `size`, or the bound divided by `part` if that is less. A bound of 0 is none.
inline std::size_t fit_into_part(std::size_t size, std::size_t memory_bytes, std::size_t part) {
  return memory_bytes == 0 ? size : std::min(size, memory_bytes / part);
}

/// The same for a queue that may hold as much as the node's large messages, divided by `part`.
inline std::size_t fit_into_part(std::size_t size, const capacity& limits, std::size_t part) {
  return fit_into_part(size, limits.piece_bytes.size(), part);
}

} // namespace hanse::internal
