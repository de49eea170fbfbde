#include "hanse/sim/signing.hpp"

#include "hanse/crypto/sha256.hpp"
#include "hanse/crypto/signatures/internal/merkle.hpp"

namespace hanse::sim {

namespace {

using sim_secret = std::array<std::byte, 32>;

/// Returns what replaces a signature of `message`, or of the root of a tree over `count` messages.
signature_bytes stand_in(const sim_secret& secret, const identity& signer, const digest& message,
                         std::size_t count = 1) {
  const std::array size{static_cast<std::byte>(count >> 8), static_cast<std::byte>(count)};
  const auto mac = sha256({secret, signer.wire(), size, message.view()});
  signature_bytes out{};
  std::ranges::copy(mac.bytes, out.begin());
  return out;
}

/// Uses the trees and proofs of production, with a keyed hash instead of Ed25519.
class stand_in_signer final : public event_signer {
public:
  stand_in_signer(const sim_secret& secret, const identity& publisher, random_source& random)
      : secret_(secret), publisher_(publisher), random_(random) {}

  const identity& publisher() const noexcept override { return publisher_; }
  message_signature sign_one(const digest& id) override { return {stand_in(secret_, publisher_, id)}; }
  signed_batch sign_many(std::span<const digest> ids) override {
    signed_batch batch;
    batch.salts.resize(ids.size());
    random_.fill(std::as_writable_bytes(std::span{batch.salts}));
    batch.root = internal::merkle_tree{ids, batch.salts}.root();
    batch.signature = stand_in(secret_, publisher_, batch.root, ids.size());
    return batch;
  }

private:
  sim_secret secret_;
  identity publisher_;
  random_source& random_;
};

class stand_in_verifier final : public event_verifier {
public:
  explicit stand_in_verifier(const sim_secret& secret) : secret_(secret) {}

  expected<unit> verify_one(const identity& publisher, const digest& id, const message_signature& sig) override {
    if (const auto* single = std::get_if<signature_bytes>(&sig.value)) return check(*single, publisher, 1, id);
    const auto* proof = std::get_if<batch_proof>(&sig.value);
    if (!proof || proof->path.size() != internal::merkle_path_length(proof->count, proof->index))
      return errc::bad_signature;
    const auto leaf = internal::merkle_leaf(proof->salt, id);
    return check(proof->signature, publisher, proof->count,
                 internal::merkle_root_of(leaf, proof->count, proof->index, proof->path));
  }
  expected<unit> verify_many(const identity& publisher, std::span<const digest> ids, std::span<const batch_salt> salts,
                             const signature_bytes& sig) override {
    return check(sig, publisher, ids.size(), internal::merkle_tree{ids, salts}.root());
  }

private:
  expected<unit> check(const signature_bytes& sig, const identity& publisher, std::size_t count,
                       const digest& root) const {
    if (sig == stand_in(secret_, publisher, root, count)) return ok();
    return errc::bad_signature;
  }

  sim_secret secret_;
};

} // namespace

signing_policy::signing_policy(bool real, std::uint64_t seed) : real_(real) {
  seeded_random{seed}.fill(secret_);
  if (real)
    events_ = std::make_unique<key_event_verifier>();
  else
    events_ = std::make_unique<stand_in_verifier>(secret_);
}

std::unique_ptr<event_signer> signing_policy::make_event_signer(const key_pair& key, random_source& random) const {
  if (real_) return std::make_unique<key_event_signer>(key, random);
  return std::make_unique<stand_in_signer>(secret_, key.identity(), random);
}

std::vector<bytes> signing_policy::seal(const key_pair& key, std::span<const message_burst> messages,
                                        random_source& random) const {
  if (real_) return {hanse::seal(key, messages, random, batch_form::list)};
  std::vector<bytes> payloads;
  for (const auto& burst : messages) payloads.push_back(seal(key, *burst.first)); // simulated engines send no bursts
  return payloads;
}

bytes signing_policy::seal(const key_pair& key, const envelope& message) const {
  const auto wire = encode(message);
  const auto hash = message_hash(wire);
  return wrap(wire, message_signature{real_ ? sign_single(key, hash) : stand_in(secret_, key.identity(), hash)});
}

expected<opened_payload> signing_policy::open(const shared_bytes& payload) const {
  if (real_) {
    HANSE_TRY(auto opened, hanse::open(payload));
    return opened_payload{opened.source, std::move(opened.messages)};
  }
  HANSE_TRY(auto read, read_payload(payload));
  if (!read.batch.salts.empty()) return errc::bad_signature;
  const auto* signature = std::get_if<signature_bytes>(&read.signature.value);
  if (!signature || *signature != stand_in(secret_, read.source, *read.signed_hash)) return errc::bad_signature;
  HANSE_TRY(auto opened, decode_bursts(read));
  opened_payload out{read.source, {}};
  out.messages.push_back(std::move(opened[0].message));
  return out;
}

} // namespace hanse::sim
