// BLAKE3 by its authors' C library, which chooses the processor's best instructions at run time.
#include "hanse/crypto/blake3.hpp"

#include <cstdlib>

#ifdef HANSE_HAS_BLAKE3
#include <blake3.h>

namespace hanse {

namespace {

blake3_hasher* hasher_in(std::span<std::byte> storage) noexcept {
  return reinterpret_cast<blake3_hasher*>(storage.data());
}

} // namespace

bool has_blake3() noexcept {
  return true;
}

blake3_stream::blake3_stream() noexcept {
  static_assert(sizeof(blake3_hasher) <= sizeof state_);
  blake3_hasher_init(hasher_in(state_));
}

/// Most of the state is a stack, which is empty for the first KiB. Copying all of it would cost more than a short hash.
blake3_stream& blake3_stream::operator=(const blake3_stream& other) noexcept {
  const auto depth = std::to_integer<std::size_t>(other.state_[offsetof(blake3_hasher, cv_stack_len)]);
  if (this != &other)
    std::memcpy(state_.data(), other.state_.data(), offsetof(blake3_hasher, cv_stack) + depth * BLAKE3_OUT_LEN);
  return *this;
}

blake3_stream& blake3_stream::add(byte_view part) noexcept {
  blake3_hasher_update(hasher_in(state_), part.data(), part.size());
  return *this;
}

digest blake3_stream::finish() noexcept {
  digest result;
  blake3_hasher_finalize(hasher_in(state_), as_uint8(std::span{result.bytes}), digest::size_bytes);
  return result;
}

} // namespace hanse

#else

namespace hanse {

bool has_blake3() noexcept {
  return false;
}
blake3_stream::blake3_stream() noexcept {
  std::abort();
}
blake3_stream& blake3_stream::operator=(const blake3_stream&) noexcept = default;
blake3_stream& blake3_stream::add(byte_view) noexcept {
  return *this;
}
digest blake3_stream::finish() noexcept {
  std::abort();
}

} // namespace hanse

#endif
