// Signatures of messages: individual, in a batch (Merkle inclusion proof), or by a composite identity. The tree is that
// of RFC 6962 section 2.1, with H = SHA-256.
//
//   leaf      = H(0x00 ‖ salt ‖ hash of the message)
//   node      = H(0x01 ‖ left ‖ right)                     split of RFC 6962
//   batch sig = Ed25519(batch context ‖ signer ‖ n as u32 BE ‖ root)
//   single    = Ed25519(single context ‖ signer ‖ hash of the message)
#pragma once

#include "hanse/crypto/hash.hpp"
#include "hanse/crypto/keys.hpp"
#include "hanse/crypto/signatures/composite.hpp"

#include <map>
#include <optional>
#include <variant>

namespace hanse {

/// The most messages under one batch signature.
inline constexpr std::size_t batch_size_max = 1024;

/// The longest inclusion path: log2 of `batch_size_max`.
inline constexpr std::size_t batch_path_max = 10;

/// Blinds a leaf, so that a path does not reveal neighbours that can be guessed.
using batch_salt = std::array<std::byte, 16>;

/// Signs a single message.
signature_bytes sign_single(const key_pair& key, const digest& message_hash);
bool verify_single(const identity& signer, const digest& message_hash, const signature_bytes& sig) noexcept;

/// A signed batch, from which proofs are made.
struct signed_batch {
  std::vector<batch_salt> salts; ///< one per message
  digest root;
  signature_bytes signature;
};

/// Signs 2..batch_size_max messages, given by their hashes, at once. Precondition: the size is in range.
signed_batch sign_batch(const key_pair& key, std::span<const digest> message_hashes, random_source& random);

/// The same with given salts: one for each message, which others cannot guess.
signed_batch sign_batch(const key_pair& key, std::span<const digest> message_hashes, std::vector<batch_salt> salts);

/// Verifies a whole batch: computes the root from all messages, then verifies one Ed25519 signature.
/// Errors: `bad_value` (count out of range, salts and hashes differ in number), `bad_signature`.
expected<unit> verify_batch(const identity& signer, std::span<const digest> message_hashes,
                            std::span<const batch_salt> salts, const signature_bytes& sig);

/// What a message of a batch needs in order to travel alone.
struct batch_proof {
  std::uint32_t count = 0; ///< messages in the batch, 2..batch_size_max
  std::uint32_t index = 0; ///< of this message, below count
  batch_salt salt{};
  std::vector<digest> path; ///< from the leaf's sibling upwards; its length follows from count and index
  signature_bytes signature{};

  friend bool operator==(const batch_proof&, const batch_proof&) = default;
};

/// The proof of message `index` of a batch. Precondition: index < message_hashes.size() == batch.salts.size().
batch_proof prove(const signed_batch& batch, std::span<const digest> message_hashes, std::size_t index);

/// Verifies one message by its inclusion path.
/// Errors: `bad_value` (count, index or path length), `bad_signature`.
expected<unit> verify_proof(const identity& signer, const digest& message_hash, const batch_proof& proof);

/// A detached signature of one message: a single signature, a batch proof, or signatures by members of a composite
/// identity. Its encoding has at most `message_signature_size_max` bytes.
struct message_signature;

/// One member's part of a composite signature. The descriptors show where the member is in the group.
struct member_signature {
  identity signer; ///< an individual member, at any depth
  signature_bytes signature{};
  friend bool operator==(const member_signature&, const member_signature&) = default;
};

/// Signatures by members of a composite identity, strictly ascending by signer, with the descriptors that are needed to
/// check them: of the root, and of nested groups on the way.
struct composite_signature {
  std::vector<composite_descriptor> descriptors; ///< each used, ascending by identity; at most composite_leaves_max
  std::vector<member_signature> members;         ///< at most composite_leaves_max
  friend bool operator==(const composite_signature&, const composite_signature&) = default;
};

/// Verifies that members who reach the threshold, recursively, have signed the message. Each part is made like
/// `sign_single`, but with the composite identity as the signer, so that it is not valid in another group's signature.
/// A descriptor is used if a signer is below it. A nested group without signers has no descriptor here; it counts as
/// not reached, and as one leaf. Precondition: each descriptor is valid (make_composite or a decoder made it).
/// Errors: `wrong_signer` (no descriptor hashes to `signer`, or a signer is no member), `bad_type` (a part by a group),
/// `bad_signature`, `threshold_not_met`, `not_canonical` (order, duplicates, unused descriptors), `too_deep`,
/// `too_long`.
expected<unit> verify_composite(const identity& signer, const digest& message_hash, const composite_signature& sig);

/// Signs one member's part. `on_behalf_of` is the composite identity.
member_signature sign_member(const key_pair& key, const identity& on_behalf_of, const digest& message_hash);

struct message_signature {
  std::variant<signature_bytes, batch_proof, composite_signature> value;
  friend bool operator==(const message_signature&, const message_signature&) = default;
};

/// The largest encoding of a message signature. A composite one with 64 leaves determines it.
inline constexpr std::size_t message_signature_size_max = 64 * 1024;

/// Encodes a signature. Numbers are big-endian, and no field is optional:
///
///   single     1 | signature 64
///   batch      2 | count u16 (2..1024) | index u16 (< count) | salt 16 | path | signature 64
///              path: the siblings from the leaf upwards, 32 bytes each; how many follows from count and index
///   composite  3 | descriptors u8 (1..64) | descriptors x (length u16 | bytes, see composite.hpp)
///                | parts u8 (1..64) | parts x (Ed25519 key 32 | signature 64), keys strictly ascending
///
/// Every value has one encoding, so a decoded signature is encoded to the same bytes again.
/// Precondition: the numbers are in the ranges above, as sign_batch, prove and decode_message_signature leave them.
bytes encode(const message_signature& sig);

/// The same for a single signature, whose size is fixed.
std::array<std::byte, 1 + sizeof(signature_bytes)> encode_single(const signature_bytes& sig) noexcept;

/// Does not check keys, because `verify` refuses weak ones.
/// Errors: `truncated`, `trailing_bytes`, `bad_type` (form), `bad_value` (counts, index), `too_long`, `not_canonical`,
/// and `bad_version` of a descriptor.
expected<message_signature> decode_message_signature(byte_view wire);

/// Verifies that `signer` signed `message_hash`, with any form of signature. An individual identity needs a single
/// signature or a batch proof, a composite one a composite signature. Errors: `bad_type` (the form does not fit the
/// identity), and those of verify_proof and verify_composite.
expected<unit> verify(const identity& signer, const digest& message_hash, const message_signature& sig);

} // namespace hanse
