// SHA-256 by OpenSSL's direct functions. Through EVP, a short message takes 270 ns more, twice the time of its hash.
#include "hanse/crypto/sha256.hpp"

#include <openssl/crypto.h>
#include <openssl/sha.h>

#include <cstdio>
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
  static const bool has = [] {
    constexpr int x86_bit = 29, arm_bit = 4; // as the manual page OPENSSL_ia32cap and OpenSSL's arm_arch.h define them
    const auto* settings = OpenSSL_version(OPENSSL_CPU_INFO);
    unsigned long long features = 0;
    if (std::sscanf(settings, "CPUINFO: OPENSSL_ia32cap=%*x:%llx", &features) == 1)
      return (features >> x86_bit & 1) != 0;
    return std::sscanf(settings, "CPUINFO: OPENSSL_armcap=%llx", &features) == 1 && (features >> arm_bit & 1) != 0;
  }();
  return has;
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
