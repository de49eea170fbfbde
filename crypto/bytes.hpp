// Bytes and hexadecimal: the basic types for bytes in every layer. For secrets, use secret_bytes.hpp.
#pragma once

#include "hanse/crypto/error.hpp"

#include <array>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace hanse {

/// An owned sequence of bytes.
using bytes = std::vector<std::byte>;

/// A borrowed sequence of bytes; never outlives the call it is passed to unless stated.
using byte_view = std::span<const std::byte>;

/// The bytes of `text`, borrowed.
inline byte_view as_byte_view(std::string_view text) noexcept {
  return std::as_bytes(std::span{text.data(), text.size()});
}

/// `view` read as characters, borrowed.
inline std::string_view as_text(byte_view view) noexcept {
  return {reinterpret_cast<const char*>(view.data()), view.size()};
}

/// `view` as the byte pointer that C libraries take.
inline const std::uint8_t* as_uint8(byte_view view) noexcept {
  return reinterpret_cast<const std::uint8_t*>(view.data());
}

template <std::size_t Extent>
std::uint8_t* as_uint8(std::span<std::byte, Extent> view) noexcept {
  return reinterpret_cast<std::uint8_t*>(view.data());
}

/// A copy of `view`.
inline bytes to_bytes(byte_view view) {
  return {view.begin(), view.end()};
}

inline bytes to_bytes(std::string_view text) {
  return to_bytes(as_byte_view(text));
}

/// Appends a copy of `more`, which is not a part of `out`.
void append(bytes& out, byte_view more);

/// Copies `from` to `to`, which has room and does not overlap it. Returns the end of the copy. With GCC,
/// std::ranges::copy takes five instructions for each byte of a view.
inline std::byte* copy_bytes(byte_view from, std::byte* to) noexcept {
  if (!from.empty()) std::memcpy(to, from.data(), from.size());
  return to + from.size();
}

inline bool equal(byte_view a, byte_view b) noexcept {
  return a.size() == b.size() && (a.empty() || std::memcmp(a.data(), b.data(), a.size()) == 0);
}

/// Orders keys and hashes by their bytes. The first bytes almost always decide, which saves a call of memcmp.
template <std::size_t Size>
std::strong_ordering compare(const std::array<std::byte, Size>& a, const std::array<std::byte, Size>& b) noexcept {
  const auto prefix = [](const std::uint8_t* p) {
    return std::uint32_t{p[0]} << 24 | std::uint32_t{p[1]} << 16 | std::uint32_t{p[2]} << 8 | p[3];
  };
  if (const auto order = prefix(as_uint8(byte_view{a})) <=> prefix(as_uint8(byte_view{b})); order != 0) return order;
  constexpr auto odd = Size % 4; // the prefix has covered these bytes, and compilers compare the others without a call
  return equal(byte_view{a}.subspan(odd), byte_view{b}.subspan(odd)) ? std::strong_ordering::equal : a <=> b;
}

/// Lower-case hexadecimal, two digits for each byte.
std::string to_hex(byte_view view);

/// Reads lower- or upper-case hexadecimal. Errors: `bad_value` for an odd length or another character.
expected<bytes> from_hex(std::string_view text);

} // namespace hanse
