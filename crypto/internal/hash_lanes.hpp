// Hashes several inputs at once, each in a lane of the processor's vector registers. The blocks of content are
// independent and of equal size, so that is several times faster than one after the other.
#pragma once

#include "hanse/crypto/hash.hpp"

namespace hanse::internal {

inline constexpr std::size_t hash_lanes_max = 8; ///< more inputs in one call gain nothing

/// Returns blake2b_256 of each input, or blake2b_256_keyed if `key` has 32 bytes. Precondition: it has those, or none.
std::vector<digest> blake2b_256_of_each(std::span<const byte_view> inputs, byte_view key = {});

} // namespace hanse::internal
