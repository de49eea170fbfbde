// Single and batch signatures, and the choice of the verifier by form. The formulas are in signature.hpp.
#include "hanse/crypto/signatures/signature.hpp"

#include "hanse/crypto/internal/reader.hpp"
#include "hanse/crypto/migrations/batch_0_1.hpp"
#include "hanse/crypto/signatures/internal/contexts.hpp"
#include "hanse/crypto/signatures/internal/merkle.hpp"
#include "hanse/crypto/signatures/internal/single.hpp"

#include <bit>

namespace hanse {

namespace {

using internal::merkle_hash;

static_assert(batch_size_max == std::size_t{1} << batch_path_max);

/// What a batch signature signs: context, signer, count as u32 BE, root.
bytes batch_statement(const identity& signer, std::size_t count, const digest& root,
                      merkle_hash by = merkle_hash::sha256) {
  bytes statement = to_bytes(by == merkle_hash::sha256 ? internal::batch_context : internal::batch_context_0_1);
  statement.reserve(statement.size() + identity::size_bytes + 4 + digest::size_bytes);
  append(statement, signer.wire());
  internal::append_number<4>(statement, static_cast<std::uint32_t>(count));
  append(statement, root.view());
  return statement;
}

bool is_batch_size(std::size_t count) {
  return count >= 2 && count <= batch_size_max;
}

expected<unit> verify_tree(merkle_hash by, const identity& signer, std::span<const digest> message_hashes,
                           std::span<const batch_salt> salts, const signature_bytes& sig) {
  if (!is_batch_size(message_hashes.size())) return error{errc::bad_value, "batch size out of range"};
  if (salts.size() != message_hashes.size()) return error{errc::bad_value, "not one salt for each message"};
  const internal::merkle_tree tree{message_hashes, salts, by};
  if (!verify_raw(signer, batch_statement(signer, message_hashes.size(), tree.root(), by), sig))
    return errc::bad_signature;
  return ok();
}

expected<unit> verify_path(merkle_hash by, const identity& signer, const digest& message_hash,
                           const batch_proof& proof) {
  if (!is_batch_size(proof.count)) return error{errc::bad_value, "batch size out of range"};
  if (proof.index >= proof.count) return error{errc::bad_value, "batch index out of range"};
  if (proof.path.size() != internal::merkle_path_length(proof.count, proof.index))
    return error{errc::bad_value, "inclusion path of another length"};
  const auto leaf = internal::merkle_leaf(proof.salt, message_hash, by);
  const auto root = internal::merkle_root_of(leaf, proof.count, proof.index, proof.path, by);
  if (!verify_raw(signer, batch_statement(signer, proof.count, root, by), proof.signature)) return errc::bad_signature;
  return ok();
}

} // namespace

internal::single_statement internal::statement_of(const identity& signer, const digest& message_hash) noexcept {
  single_statement statement;
  auto* out = copy_bytes(as_byte_view(single_context), statement.data());
  out = copy_bytes(signer.wire(), out);
  copy_bytes(message_hash.view(), out);
  return statement;
}

signature_bytes sign_single(const key_pair& key, const digest& message_hash) {
  return key.sign_bytes(internal::statement_of(key.identity(), message_hash));
}

bool verify_single(const identity& signer, const digest& message_hash, const signature_bytes& sig) noexcept {
  return verify_raw(signer, internal::statement_of(signer, message_hash), sig);
}

signed_batch sign_batch(const key_pair& key, std::span<const digest> message_hashes, random_source& random) {
  std::vector<batch_salt> salts(message_hashes.size());
  random.fill(std::as_writable_bytes(std::span{salts}));
  return sign_batch(key, message_hashes, std::move(salts));
}

signed_batch sign_batch(const key_pair& key, std::span<const digest> message_hashes, std::vector<batch_salt> salts) {
  assert(is_batch_size(message_hashes.size()));
  signed_batch batch;
  batch.salts = std::move(salts);
  batch.root = internal::merkle_tree{message_hashes, batch.salts}.root();
  batch.signature = key.sign_bytes(batch_statement(key.identity(), message_hashes.size(), batch.root));
  return batch;
}

expected<unit> verify_batch(const identity& signer, std::span<const digest> message_hashes,
                            std::span<const batch_salt> salts, const signature_bytes& sig) {
  return verify_tree(merkle_hash::sha256, signer, message_hashes, salts, sig);
}

expected<unit> verify_batch_0_1(const identity& signer, std::span<const digest> message_hashes,
                                std::span<const batch_salt> salts, const signature_bytes& sig) {
  return verify_tree(merkle_hash::blake2b, signer, message_hashes, salts, sig);
}

batch_proof prove(const signed_batch& batch, std::span<const digest> message_hashes, std::size_t index) {
  assert(index < message_hashes.size() && message_hashes.size() == batch.salts.size());
  batch_proof proof;
  proof.count = static_cast<std::uint32_t>(batch.salts.size());
  proof.index = static_cast<std::uint32_t>(index);
  proof.salt = batch.salts[index];
  proof.path = internal::merkle_tree{message_hashes, batch.salts}.path(index);
  proof.signature = batch.signature;
  return proof;
}

expected<unit> verify_proof(const identity& signer, const digest& message_hash, const batch_proof& proof) {
  return verify_path(merkle_hash::sha256, signer, message_hash, proof);
}

expected<unit> verify_proof_0_1(const identity& signer, const digest& message_hash, const batch_proof& proof) {
  return verify_path(merkle_hash::blake2b, signer, message_hash, proof);
}

expected<unit> verify(const identity& signer, const digest& message_hash, const message_signature& sig) {
  if (signer.kind() == identity_kind::composite) {
    if (const auto* parts = std::get_if<composite_signature>(&sig.value))
      return verify_composite(signer, message_hash, *parts);
    return error{errc::bad_type, "a group's identity needs a group signature"};
  }
  if (const auto* single = std::get_if<signature_bytes>(&sig.value)) {
    if (!verify_single(signer, message_hash, *single)) return errc::bad_signature;
    return ok();
  }
  if (const auto* proof = std::get_if<batch_proof>(&sig.value)) return verify_proof(signer, message_hash, *proof);
  return error{errc::bad_type, "a group signature needs a group's identity"};
}

} // namespace hanse
