// SHA-256 by OpenSSL's direct functions. Through EVP, a short message takes 270 ns more, twice the time of its hash.
#include "hanse/crypto/sha256.hpp"

#include "hanse/crypto/internal/instructions.hpp"

#include <openssl/sha.h>

#include <type_traits>

namespace hanse {

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations" // OpenSSL 3 prefers EVP

namespace {

SHA256_CTX* state_in(std::span<std::byte> storage) noexcept {
  return reinterpret_cast<SHA256_CTX*>(storage.data());
}

} // namespace

digest sha256(std::initializer_list<byte_view> parts) noexcept {
  sha256_stream stream;
  for (const auto part : parts) stream.add(part);
  return stream.finish();
}

bool has_sha256_instructions() noexcept {
  return internal::usable_instructions().has_sha256;
}

sha256_stream::sha256_stream() noexcept {
  static_assert(sizeof(SHA256_CTX) == sizeof state_ && std::is_trivially_copyable_v<SHA256_CTX>);
  SHA256_Init(state_in(state_));
}

sha256_stream& sha256_stream::add(byte_view part) noexcept {
  SHA256_Update(state_in(state_), part.data(), part.size());
  return *this;
}

digest sha256_stream::finish() noexcept {
  digest result;
  SHA256_Final(as_uint8(std::span{result.bytes}), state_in(state_));
  return result;
}

#pragma GCC diagnostic pop

} // namespace hanse
