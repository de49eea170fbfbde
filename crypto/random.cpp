// Random sources by libsodium: the system's, and ChaCha20 (original, 64-bit nonce) as a seeded stream.
#include "hanse/crypto/random.hpp"

#include "hanse/crypto/internal/big_endian.hpp"
#include "hanse/crypto/internal/sodium.hpp"

#include <algorithm>

namespace hanse {

std::uint64_t random_source::next_u64() {
  std::array<std::byte, 8> data{};
  fill(data);
  return internal::big_endian<8>(data.data());
}

std::uint64_t random_source::below(std::uint64_t bound) {
  assert(bound > 0);
  // The lowest 2^64 mod `bound` values would make some remainders more likely, so draw again when one of them comes.
  const std::uint64_t biased = (0 - bound) % bound;
  std::uint64_t value = next_u64();
  while (value < biased) value = next_u64();
  return value % bound;
}

void system_random::fill(std::span<std::byte> out) {
  internal::ensure_sodium();
  if (out.size() <= 256) return randombytes_buf(out.data(), out.size());
  std::array<std::uint8_t, randombytes_SEEDBYTES> seed; // libsodium expands it five times as fast as the kernel does
  randombytes_buf(seed.data(), seed.size());
  randombytes_buf_deterministic(out.data(), out.size(), seed.data());
  sodium_memzero(seed.data(), seed.size());
}

seeded_random::seeded_random(std::uint64_t seed) noexcept {
  for (std::size_t i = 0; i < 8; ++i) key_[i] = static_cast<std::uint8_t>(seed >> (8 * i));
}

void seeded_random::fill(std::span<std::byte> out) {
  while (!out.empty()) {
    if (used_ == buffer_.size()) {
      internal::ensure_sodium();
      std::array<std::uint8_t, crypto_stream_chacha20_NONCEBYTES> nonce{};
      for (std::size_t i = 0; i < nonce.size(); ++i) nonce[i] = static_cast<std::uint8_t>(block_ >> (8 * i));
      crypto_stream_chacha20(buffer_.data(), buffer_.size(), nonce.data(), key_.data());
      ++block_;
      used_ = 0;
    }
    auto count = std::min(out.size(), buffer_.size() - used_);
    std::memcpy(out.data(), buffer_.data() + used_, count);
    used_ += count;
    out = out.subspan(count);
  }
}

} // namespace hanse
