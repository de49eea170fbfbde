// Verifies the batch signatures of Hanse 0.1, which survive in the archives of topics. They have a context of their own
// and a tree of BLAKE2b; everything else is as in signature.hpp. Nothing signs this way any more.
#pragma once

#include "hanse/crypto/signatures/signature.hpp"

namespace hanse {

/// Like `verify_batch`. Errors: `bad_value`, `bad_signature`.
expected<unit> verify_batch_0_1(const identity& signer, std::span<const digest> message_hashes,
                                std::span<const batch_salt> salts, const signature_bytes& sig);

/// Like `verify_proof`. Errors: `bad_value`, `bad_signature`.
expected<unit> verify_proof_0_1(const identity& signer, const digest& message_hash, const batch_proof& proof);

} // namespace hanse
