// Replaces the signatures of events by a keyed hash, with the same trees and proofs. This makes simulations of many
// nodes fast.
#pragma once

#include "hanse/crypto/signatures/internal/merkle.hpp"
#include "hanse/protocols/topics/topic_event.hpp"

namespace hanse::test {

inline signature_bytes stand_in(const identity& publisher, std::size_t count, const digest& root) {
  const std::array size{static_cast<std::byte>(count >> 8), static_cast<std::byte>(count)};
  const auto mac = blake2b_256({as_byte_view("a secret of the test"), publisher.wire(), size, root.view()});
  signature_bytes out{};
  std::copy(mac.bytes.begin(), mac.bytes.end(), out.begin());
  return out;
}

class cheap_signer final : public event_signer {
public:
  cheap_signer(const identity& publisher, std::uint64_t seed) : publisher_(publisher), random_(seed) {}
  const identity& publisher() const noexcept override { return publisher_; }
  message_signature sign_one(const digest& id) override { return {stand_in(publisher_, 1, id)}; }
  signed_batch sign_many(std::span<const digest> ids) override {
    signed_batch batch;
    batch.salts.resize(ids.size());
    random_.fill(std::as_writable_bytes(std::span{batch.salts}));
    batch.root = internal::merkle_tree{ids, batch.salts}.root();
    batch.signature = stand_in(publisher_, ids.size(), batch.root);
    return batch;
  }

private:
  identity publisher_;
  seeded_random random_;
};

class cheap_verifier final : public event_verifier {
public:
  std::uint64_t verified = 0; ///< the number of verifications

  expected<unit> verify_one(const identity& publisher, const digest& id, const message_signature& sig) override {
    ++verified;
    if (const auto* single = std::get_if<signature_bytes>(&sig.value)) return check(*single, publisher, 1, id);
    const auto* proof = std::get_if<batch_proof>(&sig.value);
    if (!proof || proof->path.size() != internal::merkle_path_length(proof->count, proof->index))
      return errc::bad_signature;
    const auto root =
        internal::merkle_root_of(internal::merkle_leaf(proof->salt, id), proof->count, proof->index, proof->path);
    return check(proof->signature, publisher, proof->count, root);
  }
  expected<unit> verify_many(const identity& publisher, std::span<const digest> ids, std::span<const batch_salt> salts,
                             const signature_bytes& sig) override {
    ++verified;
    return check(sig, publisher, ids.size(), internal::merkle_tree{ids, salts}.root());
  }

private:
  static expected<unit> check(const signature_bytes& sig, const identity& publisher, std::size_t count,
                              const digest& root) {
    if (sig == stand_in(publisher, count, root)) return ok();
    return errc::bad_signature;
  }
};

/// Returns a parcel with only this event.
inline event_parcel sealed_alone(event_signer& signer, const topic_event& event) {
  const auto wire = encode(event);
  const byte_view view{wire};
  const auto id = event_id(wire);
  return seal_parcel(signer, {&view, 1}, {&id, 1});
}

/// An identity that looks like a key but has no private key.
inline identity fake_identity(std::uint64_t n) {
  const auto hash = blake2b_256(as_byte_view(std::to_string(n)));
  return identity::trusted(identity_kind::individual, hash.bytes);
}

} // namespace hanse::test
