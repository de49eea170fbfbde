// BLAKE3, the optional second hash of message batches. It is faster than SHA-256 for large messages, and for all
// messages on a processor without SHA instructions.
#pragma once

#include "hanse/crypto/hash.hpp"

namespace hanse {

/// Returns whether this build has BLAKE3.
bool has_blake3() noexcept;

/// As sha256_stream. Precondition: has_blake3().
class blake3_stream {
public:
  blake3_stream() noexcept;
  blake3_stream(const blake3_stream& other) noexcept { *this = other; }
  blake3_stream& operator=(const blake3_stream& other) noexcept;
  ~blake3_stream() = default;

  blake3_stream& add(byte_view part) noexcept;
  digest finish() noexcept;

private:
  alignas(8) std::array<std::byte, 1920> state_; // the library's, whose header is not needed here
};

} // namespace hanse
