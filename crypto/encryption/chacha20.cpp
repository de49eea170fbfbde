// ChaCha20. OpenSSL encrypts long inputs, because it is twice as fast with AVX-512. libsodium encrypts short ones,
// because each call costs less to set up.
#include "hanse/crypto/encryption/chacha20.hpp"

#include "hanse/crypto/internal/evp.hpp"
#include "hanse/crypto/internal/sodium.hpp"

#include <climits>
#include <cstdio>

namespace hanse {

namespace {

constexpr std::size_t chacha_short_max = 4096; ///< bytes; longer inputs go to OpenSSL

} // namespace

void chacha20_xor(std::span<std::byte> out, byte_view in, std::span<const std::byte, 32> key,
                  std::uint8_t first_nonce_byte) noexcept {
  assert(out.size() == in.size() && in.size() <= INT_MAX);
  const std::array<std::uint8_t, 16> counter_and_nonce{0, 0, 0, 0, first_nonce_byte};
  if (in.size() <= chacha_short_max) {
    internal::ensure_sodium();
    crypto_stream_chacha20_ietf_xor(as_uint8(out), as_uint8(in), in.size(), &counter_and_nonce[4],
                                    as_uint8(byte_view{key}));
    return;
  }
  const internal::cipher_context context{EVP_CIPHER_CTX_new()};
  int size = 0;
  if (!context ||
      EVP_EncryptInit_ex(context.get(), EVP_chacha20(), nullptr, as_uint8(byte_view{key}), counter_and_nonce.data()) !=
          1 ||
      EVP_EncryptUpdate(context.get(), as_uint8(out), &size, as_uint8(in), static_cast<int>(in.size())) != 1) {
    const auto why = internal::setup_failure("OpenSSL cannot run ChaCha20; it lacks memory or its default provider");
    std::fprintf(stderr, "hanse: %s\n", why.detail.c_str());
    std::abort();
  }
}

} // namespace hanse
