// BLAKE3, the optional second hash of message batches. It is faster than SHA-256 for large batches, and for all
// batches on a processor without SHA instructions.
#pragma once

#include "hanse/crypto/hash.hpp"

namespace hanse {

/// Returns whether this build has BLAKE3.
bool has_blake3() noexcept;

/// Precondition: has_blake3().
digest blake3(byte_view data) noexcept;

} // namespace hanse
