// Checks UTF-8 by the rule of RFC 3629, with a fast path for ASCII. Declared in codec.hpp.
#include "hanse/protocols/wire/codec.hpp"

namespace hanse {

namespace {

/// The most significant bits of the 8 bytes in a word. If one is set, the text is not ASCII.
constexpr std::uint64_t not_ascii = 0x8080'8080'8080'8080;

/// The length of the well-formed UTF-8 sequence that `s` begins with, which is not ASCII; 0 if there is none.
std::size_t utf8_sequence(const unsigned char* s, std::size_t left) noexcept {
  const auto follows = [&](std::size_t i) { return (s[i] & 0xc0) == 0x80; };
  const unsigned first = s[0];
  if (first >= 0xc2 && first <= 0xdf) return left >= 2 && follows(1) ? 2 : 0;
  if (first >= 0xe0 && first <= 0xef) {
    if (left < 3 || !follows(1) || !follows(2)) return 0;
    if (first == 0xe0 && s[1] < 0xa0) return 0; // overlong
    if (first == 0xed && s[1] > 0x9f) return 0; // surrogate
    return 3;
  }
  if (first >= 0xf0 && first <= 0xf4) {
    if (left < 4 || !follows(1) || !follows(2) || !follows(3)) return 0;
    if (first == 0xf0 && s[1] < 0x90) return 0; // overlong
    if (first == 0xf4 && s[1] > 0x8f) return 0; // above U+10FFFF
    return 4;
  }
  return 0;
}

/// Skips whole blocks of ASCII characters, with one branch for each. Between other characters, this would not pay.
const unsigned char* skip_ascii_blocks(const unsigned char* s, const unsigned char* end) noexcept {
  constexpr std::ptrdiff_t block_size = 64;
  for (; end - s >= block_size; s += block_size) {
    std::uint64_t all = 0, word = 0;
#pragma GCC unroll 8
    for (std::ptrdiff_t i = 0; i < block_size; i += 8) {
      std::memcpy(&word, s + i, 8);
      all |= word;
    }
    if ((all & not_ascii) != 0) break;
  }
  return s;
}

/// Returns the end of the ASCII characters that begin at `s`.
const unsigned char* skip_ascii(const unsigned char* s, const unsigned char* end) noexcept {
  for (std::uint64_t word = 0; end - s >= 8; s += 8) {
    std::memcpy(&word, s, 8);
    if ((word & not_ascii) != 0) break;
  }
  while (s != end && *s < 0x80) ++s;
  return s;
}

} // namespace

bool is_utf8(std::string_view text) noexcept {
  const auto* s = reinterpret_cast<const unsigned char*>(text.data());
  const auto* end = s + text.size();
  s = skip_ascii_blocks(s, end);
  while ((s = skip_ascii(s, end)) != end) {
    const auto size = utf8_sequence(s, static_cast<std::size_t>(end - s));
    if (size == 0) return false;
    s += size;
  }
  return true;
}

} // namespace hanse
