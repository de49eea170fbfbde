// BLAKE2b with a 32-byte digest (RFC 7693): the hash for everything except messages and their batches, which use
// sha256.hpp. Not for passwords.
#pragma once

#include "hanse/crypto/bytes.hpp"

#include <functional>
#include <initializer_list>

namespace hanse {

/// A BLAKE2b-256 digest.
struct digest {
  static constexpr std::size_t size_bytes = 32;
  std::array<std::byte, size_bytes> bytes{};

  byte_view view() const noexcept { return bytes; }
  friend bool operator==(const digest& a, const digest& b) noexcept { return equal(a.bytes, b.bytes); }
  friend std::strong_ordering operator<=>(const digest& a, const digest& b) noexcept {
    return compare(a.bytes, b.bytes);
  }
};

/// The digest of the concatenation of `parts`. Begin with a fixed context string to keep different uses apart.
digest blake2b_256(std::initializer_list<byte_view> parts) noexcept;

inline digest blake2b_256(byte_view data) noexcept {
  return blake2b_256({data});
}

/// Keyed BLAKE2b (RFC 7693 section 2.5): every key gives another hash function.
digest blake2b_256_keyed(std::span<const std::byte, 32> key, byte_view data) noexcept;

} // namespace hanse

template <>
struct std::hash<hanse::digest> {
  std::size_t operator()(const hanse::digest& d) const noexcept {
    std::size_t h;
    std::memcpy(&h, d.bytes.data(), sizeof h);
    return h;
  }
};
