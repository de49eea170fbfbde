// Reads fixed-size fields from received bytes, never beyond their end. Numbers are big-endian. For the few binary
// formats of this layer; the others use protocols/wire/codec.hpp.
#pragma once

#include "hanse/crypto/bytes.hpp"

#include <algorithm>

namespace hanse::internal {

class reader {
public:
  explicit reader(byte_view rest) : rest_(rest) {}

  /// The next `count` bytes, borrowed. Error: `truncated`.
  expected<byte_view> take(std::size_t count) {
    if (rest_.size() < count) return errc::truncated;
    auto taken = rest_.first(count);
    rest_ = rest_.subspan(count);
    return taken;
  }

  /// The next `Size` bytes as an array. Error: `truncated`.
  template <std::size_t Size>
  expected<std::array<std::byte, Size>> take_array() {
    HANSE_TRY(const auto taken, take(Size));
    std::array<std::byte, Size> out;
    copy_bytes(taken, out.data());
    return out;
  }

  /// The next big-endian number of `Size` bytes (1..4). Error: `truncated`.
  template <std::size_t Size>
  expected<std::uint32_t> take_number() {
    HANSE_TRY(const auto taken, take(Size));
    std::uint32_t value = 0;
    for (auto byte : taken) value = value << 8 | std::to_integer<std::uint32_t>(byte);
    return value;
  }

  /// Error: `trailing_bytes` unless everything was read.
  expected<unit> finish() const {
    if (!rest_.empty()) return errc::trailing_bytes;
    return ok();
  }

private:
  byte_view rest_;
};

/// Appends `value` as a big-endian number of `Size` bytes.
template <std::size_t Size>
void append_number(bytes& out, std::uint32_t value) {
  for (std::size_t i = Size; i > 0; --i) out.push_back(static_cast<std::byte>(value >> (8 * (i - 1)) & 0xff));
}

} // namespace hanse::internal
