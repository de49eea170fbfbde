// Bech32m after the reference algorithm of BIP-173 with the constant of BIP-350.
// A damaged text is refused, never corrected.
#include "hanse/crypto/bech32m.hpp"

#include <algorithm>
#include <cstdio>

namespace hanse {

namespace {

constexpr std::string_view alphabet = "qpzry9x8gf2tvdw0s3jn54khce6mua7l"; // BIP-173
constexpr std::uint32_t bech32m_constant = 0x2bc830a3;                    // BIP-350
constexpr std::size_t checksum_length = 6;
constexpr std::size_t prefix_length_max = 83; // BIP-173

constexpr std::array<std::int8_t, 128> make_group_values() {
  std::array<std::int8_t, 128> values{};
  values.fill(-1);
  for (std::size_t i = 0; i < alphabet.size(); ++i)
    values[static_cast<std::size_t>(alphabet[i])] = static_cast<std::int8_t>(i);
  return values;
}

constexpr auto group_values = make_group_values();

/// For each value of a remainder's five highest bits, the sum of the generators that they select.
constexpr auto generator_sums = [] {
  constexpr std::array<std::uint32_t, 5> generator{0x3b6a57b2, 0x26508e6d, 0x1ea119fa, 0x3d4233dd, 0x2a1462b3};
  std::array<std::uint32_t, 32> sums{};
  for (std::size_t top = 0; top < sums.size(); ++top)
    for (std::size_t i = 0; i < generator.size(); ++i)
      if ((top >> i & 1) != 0) sums[top] ^= generator[i];
  return sums;
}();

/// One step of the BCH code: multiplies the remainder by x and adds `group`.
constexpr std::uint32_t polymod_step(std::uint32_t remainder, std::uint32_t group) {
  return (remainder & 0x1ffffff) << 5 ^ group ^ generator_sums[remainder >> 25];
}

/// The remainder after the expanded prefix and `groups`.
std::uint32_t polymod(std::string_view prefix, std::span<const std::uint8_t> groups) {
  std::uint32_t remainder = 1;
  for (auto c : prefix) remainder = polymod_step(remainder, static_cast<unsigned char>(c) >> 5);
  remainder = polymod_step(remainder, 0);
  for (auto c : prefix) remainder = polymod_step(remainder, static_cast<unsigned char>(c) & 31);
  for (auto group : groups) remainder = polymod_step(remainder, group);
  return remainder;
}

bool is_upper(char c) noexcept {
  return c >= 'A' && c <= 'Z';
}

bool is_lower(char c) noexcept {
  return c >= 'a' && c <= 'z';
}

char to_lower(char c) noexcept {
  return is_upper(c) ? static_cast<char>(c - 'A' + 'a') : c;
}

/// Returns the first character of UTF-8 text, or its first byte if that begins none.
std::uint32_t first_code_point(std::string_view text) {
  const auto byte = [text](std::size_t i) -> std::uint32_t { return static_cast<unsigned char>(text[i]); };
  const std::size_t size = byte(0) >= 0xf0 ? 4 : byte(0) >= 0xe0 ? 3 : byte(0) >= 0xc0 ? 2 : 1;
  if (size == 1 || size > text.size()) return byte(0);
  auto code = byte(0) & (0x7fU >> size);
  for (std::size_t i = 1; i < size; ++i) {
    if ((byte(i) & 0xc0) != 0x80) return byte(0);
    code = code << 6 | (byte(i) & 0x3f);
  }
  return code;
}

/// Names the character at `at` for a person who has pasted the text, and who may not see that character.
std::string stray_character(std::string_view text, std::size_t at) {
  const auto code = first_code_point(text.substr(at));
  const auto is_in = [code](std::uint32_t first, std::uint32_t last) { return code >= first && code <= last; };
  char name[16];
  std::snprintf(name, sizeof name, is_in('!', '~') ? "%c" : "U+%04X", code);
  const bool is_quote =
      code == '"' || code == '\'' || code == '`' || code == 0xab || code == 0xbb || is_in(0x2018, 0x201f);
  const bool is_invisible =
      code <= ' ' || is_in(0x7f, 0xa0) || is_in(0x2000, 0x200f) || is_in(0x2028, 0x202f) || is_in(0x205f, 0x206f);
  return "character " + std::to_string(at + 1) + " is " +
         (is_quote       ? "the quotation mark "
          : is_invisible ? "the invisible "
                         : "") +
         name + ", which does not belong there; remove it, or copy the text again";
}

} // namespace

std::string encode_bech32m(std::string_view prefix, std::span<const std::uint8_t> groups) {
  assert(!prefix.empty() && prefix.size() <= prefix_length_max && std::ranges::none_of(prefix, is_upper));
  auto remainder = polymod(prefix, groups);
  for (std::size_t i = 0; i < checksum_length; ++i) remainder = polymod_step(remainder, 0);
  remainder ^= bech32m_constant;

  std::string text(prefix.size() + 1 + groups.size() + checksum_length, '\0');
  auto* next = std::ranges::copy(prefix, text.data()).out;
  *next++ = '1';
  for (auto group : groups) *next++ = alphabet[group & 31U];
  for (std::size_t i = 0; i < checksum_length; ++i)
    *next++ = alphabet[remainder >> (5 * (checksum_length - 1 - i)) & 31];
  return text;
}

expected<bech32m_text> decode_bech32m(std::string_view text, std::size_t length_max) {
  if (text.size() > length_max)
    return error{errc::too_long, "the text has more than " + std::to_string(length_max) + " characters"};
  for (std::size_t i = 0; i < text.size(); ++i)
    if (text[i] < '!' || text[i] > '~') return error{errc::bad_value, stray_character(text, i)};
  if (std::ranges::any_of(text, is_upper) && std::ranges::any_of(text, is_lower))
    return error{errc::bad_value, "upper and lower case mixed"};
  const auto separator = text.rfind('1');
  if (separator == std::string_view::npos || separator == 0 || separator > prefix_length_max)
    return error{errc::bad_value, "no prefix before the last 1"};
  if (text.size() - separator - 1 < checksum_length) return error{errc::bad_value, "too short for its checksum"};

  bech32m_text out;
  for (auto c : text.substr(0, separator)) out.prefix.push_back(to_lower(c));
  out.groups.resize(text.size() - separator - 1);
  auto* next = out.groups.data();
  for (auto i = separator + 1; i < text.size(); ++i) {
    const auto group = group_values[static_cast<std::size_t>(to_lower(text[i]))];
    if (group < 0) return error{errc::bad_value, stray_character(text, i)};
    *next++ = static_cast<std::uint8_t>(group);
  }
  if (polymod(out.prefix, out.groups) != bech32m_constant) {
    const auto stray = out.prefix.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789"); // BIP-173 allows it
    return error{errc::bad_checksum, stray == std::string::npos ? "" : stray_character(text, stray)};
  }
  out.groups.erase(out.groups.end() - static_cast<std::ptrdiff_t>(checksum_length), out.groups.end());
  return out;
}

std::vector<std::uint8_t> to_groups(byte_view data) {
  std::vector<std::uint8_t> groups((data.size() * 8 + 4) / 5);
  auto* next = groups.data();
  std::uint32_t pending = 0;
  unsigned bits = 0;
  for (auto byte : data) {
    pending = (pending << 8 | std::to_integer<std::uint32_t>(byte)) & 0xfff;
    for (bits += 8; bits >= 5; bits -= 5) *next++ = pending >> (bits - 5) & 31;
  }
  if (bits > 0) *next = pending << (5 - bits) & 31;
  return groups;
}

expected<bytes> from_groups(std::span<const std::uint8_t> groups) {
  bytes out(groups.size() * 5 / 8);
  auto* next = out.data();
  std::uint32_t pending = 0;
  unsigned bits = 0;
  for (auto group : groups) {
    if (group > 31) return error{errc::bad_value, "a group of more than 5 bits"};
    pending = (pending << 5 | group) & 0xfff;
    bits += 5;
    if (bits >= 8) {
      bits -= 8;
      *next++ = static_cast<std::byte>(pending >> bits & 0xff);
    }
  }
  if (bits >= 5 || (pending & ((1U << bits) - 1)) != 0) return errc::not_canonical;
  return out;
}

} // namespace hanse
