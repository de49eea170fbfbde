// What makes and checks plain signatures in a thread. It is Ed25519 unless a simulation substitutes something quicker.
#pragma once

#include "hanse/crypto/keys.hpp"

namespace hanse::internal {

struct signature_scheme {
  /// `secret` has 64 bytes: the seed and the public key.
  signature_bytes (*sign)(const std::uint8_t* secret, const identity& signer, byte_view message);
  bool (*verify)(const identity& signer, byte_view message, const signature_bytes& signature);
};

/// Lets this thread use `scheme`, and returns the one that it used before.
const signature_scheme* exchange_signature_scheme(const signature_scheme* scheme) noexcept;

} // namespace hanse::internal
