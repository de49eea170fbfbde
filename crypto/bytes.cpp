// Hexadecimal. Not constant-time, so use it for public bytes only, never for secrets.
#include "hanse/crypto/bytes.hpp"

#include <algorithm>

namespace hanse {

namespace {

/// The value of a hexadecimal digit, or -1.
int digit_value(char c) noexcept {
  if (c >= '0' && c <= '9') return c - '0';
  if (c >= 'a' && c <= 'f') return c - 'a' + 10;
  if (c >= 'A' && c <= 'F') return c - 'A' + 10;
  return -1;
}

} // namespace

// Where this is inlined, GCC warns of overflows that are not there.
[[gnu::noinline]] void append(bytes& out, byte_view more) {
  // `reserve` moves the old bytes with memmove. When `insert` grows a vector, libstdc++ moves them one by one.
  if (out.capacity() - out.size() < more.size()) out.reserve(out.size() + std::max(out.size(), more.size()));
  out.insert(out.end(), more.data(), more.data() + more.size());
}

std::string to_hex(byte_view view) {
  constexpr std::string_view digits = "0123456789abcdef";
  std::string text(view.size() * 2, '0');
  char* next = text.data();
  for (auto byte : view) {
    auto value = std::to_integer<unsigned>(byte);
    *next++ = digits[value >> 4];
    *next++ = digits[value & 15];
  }
  return text;
}

expected<bytes> from_hex(std::string_view text) {
  if (text.size() % 2 != 0) return error{errc::bad_value, "an odd number of hexadecimal digits"};
  bytes out;
  out.reserve(text.size() / 2);
  for (std::size_t i = 0; i < text.size(); i += 2) {
    auto high = digit_value(text[i]);
    auto low = digit_value(text[i + 1]);
    if (high < 0 || low < 0) return error{errc::bad_value, "not a hexadecimal digit"};
    out.push_back(static_cast<std::byte>(high << 4 | low));
  }
  return out;
}

} // namespace hanse
