// Uses the large buffers of a transfer again. One thread fills such a buffer and another frees it, so the allocator
// soon returns it to the system. The page faults of its successor then cost more than all copies of the data.
// Thread-safe.
#pragma once

#include "hanse/crypto/bytes.hpp"

#include <memory>

namespace hanse::internal {

inline constexpr std::size_t large_buffer_min = std::size_t{64} << 10; ///< bytes; the allocator is quicker for fewer
/// The bytes of unused buffers that a process keeps. Smaller: the window of one session does not fit.
inline constexpr std::size_t spare_buffer_bytes_max = std::size_t{8} << 20;

/// Gives `buffer` this capacity, or up to a quarter more, and keeps its first `used` bytes. Its size may be above
/// `used` afterwards, which saves the caller from zeroing. Those further bytes are old data that must not be read.
/// Precondition: `used` is at most `capacity`, and at most the size of `buffer`.
void grow_buffer(bytes& buffer, std::size_t used, std::size_t capacity);

/// Shares a buffer. When its last owner has gone, `grow_buffer` may use it again.
std::shared_ptr<bytes> share_buffer(bytes buffer);

/// Frees the unused buffers, for a process that is short of memory.
void free_spare_buffers() noexcept;

} // namespace hanse::internal
