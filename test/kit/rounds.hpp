// How often a long random test repeats.
#pragma once

#include <cstdint>

namespace hanse::test {

/// Returns `usual`, or a quarter of it if sanitizers or a lack of optimisation make each round much slower.
constexpr std::uint64_t rounds(std::uint64_t usual) {
#ifdef HANSE_SLOW_BUILD
  return usual / 4;
#else
  return usual;
#endif
}

} // namespace hanse::test
