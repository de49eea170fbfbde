#include "hanse/crypto/encryption/aead.hpp"

#include "hanse/crypto/internal/sodium.hpp"

namespace hanse {

static_assert(aead_nonce_size == crypto_aead_xchacha20poly1305_ietf_NPUBBYTES);
static_assert(mac_size == crypto_aead_xchacha20poly1305_ietf_KEYBYTES);
constexpr std::size_t aead_overhead = aead_nonce_size + crypto_aead_xchacha20poly1305_ietf_ABYTES;

bytes encrypt(const mac_key& key, byte_view plaintext, byte_view context, random_source& random) {
  internal::ensure_sodium();
  bytes made(plaintext.size() + aead_overhead);
  random.fill(std::span{made}.first(aead_nonce_size));
  auto* const nonce = as_uint8(std::span<std::byte>{made});
  crypto_aead_xchacha20poly1305_ietf_encrypt(nonce + aead_nonce_size, nullptr, as_uint8(plaintext), plaintext.size(),
                                             as_uint8(context), context.size(), nullptr, nonce, as_uint8(key.view()));
  return made;
}

expected<bytes> decrypt(const mac_key& key, byte_view ciphertext, byte_view context) {
  if (ciphertext.size() < aead_overhead) return errc::decryption_failed;
  internal::ensure_sodium();
  bytes plaintext(ciphertext.size() - aead_overhead);
  const auto text = ciphertext.subspan(aead_nonce_size);
  if (crypto_aead_xchacha20poly1305_ietf_decrypt(as_uint8(std::span<std::byte>{plaintext}), nullptr, nullptr,
                                                 as_uint8(text), text.size(), as_uint8(context), context.size(),
                                                 as_uint8(ciphertext), as_uint8(key.view())) != 0)
    return errc::decryption_failed;
  return plaintext;
}

} // namespace hanse
