// BLAKE3 by its authors' C library, which chooses the processor's best instructions at run time.
#include "hanse/crypto/blake3.hpp"

#include <cstdlib>

#ifdef HANSE_HAS_BLAKE3
#include <blake3.h>

namespace hanse {

bool has_blake3() noexcept {
  return true;
}

digest blake3(byte_view data) noexcept {
  blake3_hasher hasher;
  blake3_hasher_init(&hasher);
  blake3_hasher_update(&hasher, data.data(), data.size());
  digest result;
  blake3_hasher_finalize(&hasher, as_uint8(std::span{result.bytes}), digest::size_bytes);
  return result;
}

} // namespace hanse

#else

namespace hanse {

bool has_blake3() noexcept {
  return false;
}

digest blake3(byte_view) noexcept {
  std::abort();
}

} // namespace hanse

#endif
