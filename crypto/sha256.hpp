// SHA-256 (FIPS 180-4), the hash of messages and their batches. With the processor's instructions for it, it is twice
// as fast as BLAKE2b. Everything that is stored under its hash uses BLAKE2b (hash.hpp).
#pragma once

#include "hanse/crypto/hash.hpp"

namespace hanse {

/// The SHA-256 digest of the concatenation of `parts`.
digest sha256(std::initializer_list<byte_view> parts) noexcept;

inline digest sha256(byte_view data) noexcept {
  return sha256({data});
}

/// Returns whether OpenSSL uses the processor's instructions for SHA-256.
bool has_sha256_instructions() noexcept;

/// SHA-256 of bytes that come in parts. A copy continues from the same position, so a common beginning is hashed once.
class sha256_stream {
public:
  sha256_stream() noexcept;
  sha256_stream& add(byte_view part) noexcept;
  digest finish() noexcept; ///< call it last

private:
  alignas(8) std::array<std::byte, 112> state_; // the state of OpenSSL, whose headers are not needed here
};

} // namespace hanse
