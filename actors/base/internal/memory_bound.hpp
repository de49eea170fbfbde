// Where a bound on memory comes from, and how the queues follow it that internal::capacity does not list.
#pragma once

#include "hanse/protocols/wire/capacity.hpp"

#include <algorithm>

namespace hanse::internal {

/// Returns the lowest limit on memory of this process's control group and of the groups above it, or 0 without one.
std::uint64_t memory_of_control_group();

/// Returns how many bytes this process holds that no file backs.
std::uint64_t memory_in_use();

/// Tells `has_memory_for` that the process ends if it holds more than `bytes`. 0: it has no such bound.
void set_process_memory_bound(std::uint64_t bytes);

/// Whether the process may take `size` more bytes. Each share of the bound has room for a large message and its copies,
/// so all of them together could exceed it.
bool has_memory_for(std::size_t size);

/// Returns `size`, or the bound divided by `part` if that is less. A bound of 0 is none.
inline std::size_t fit_into_part(std::size_t size, std::size_t memory_bytes, std::size_t part) {
  return memory_bytes == 0 ? size : std::min(size, memory_bytes / part);
}

/// The same for a queue that may hold as much as the node's large messages, divided by `part`.
inline std::size_t fit_into_part(std::size_t size, const capacity& limits, std::size_t part) {
  return fit_into_part(size, limits.piece_bytes.size(), part);
}

} // namespace hanse::internal
