// How often a long random test repeats.
#pragma once

#include <cstdint>

namespace hanse::test {

/// Returns `usual`, or a quarter of it under sanitizers, where each round takes many times as long.
constexpr std::uint64_t rounds(std::uint64_t usual) {
#ifdef HANSE_SANITIZED
  return usual / 4;
#else
  return usual;
#endif
}

} // namespace hanse::test
