// Authenticated encryption under a secret key: libsodium's XChaCha20-Poly1305, with a random nonce before the text.
#pragma once

#include "hanse/crypto/encryption/mac.hpp"
#include "hanse/crypto/keys.hpp"

namespace hanse {

inline constexpr std::size_t aead_nonce_size = 24;

/// The result opens only with the same `key` and `context`. It does not contain the context.
bytes encrypt(const mac_key& key, byte_view plaintext, byte_view context, random_source& random);

/// Error: `decryption_failed`.
expected<bytes> decrypt(const mac_key& key, byte_view ciphertext, byte_view context);

} // namespace hanse
