// Reads big-endian numbers of a fixed size. Not installed.
#pragma once

#include <cstddef>
#include <cstdint>

namespace hanse::internal {

/// Returns the number in the `Size` bytes at `data`. Compilers turn this form into one load, and a loop into many.
template <std::size_t Size>
constexpr std::uint64_t big_endian(const std::byte* data) noexcept {
  static_assert(Size == 1 || Size == 2 || Size == 4 || Size == 8);
  if constexpr (Size == 1)
    return std::to_integer<std::uint64_t>(*data);
  else
    return big_endian<Size / 2>(data) << 8 * (Size / 2) | big_endian<Size / 2>(data + Size / 2);
}

} // namespace hanse::internal
