// Ed25519 by libsodium. Secrets are in guarded memory; see keys/internal/secret_slots.hpp.
#include "hanse/crypto/keys.hpp"

#include "hanse/crypto/hash.hpp"
#include "hanse/crypto/internal/sodium.hpp"
#include "hanse/crypto/keys/internal/secret_slots.hpp"
#include "hanse/crypto/keys/internal/signature_scheme.hpp"
#include "hanse/crypto/keys/secret_bytes.hpp"

#include <mutex>
#include <utility>

namespace hanse {

static_assert(internal::secret_slot::size_bytes == crypto_sign_SECRETKEYBYTES);

struct key_pair::secret {
  explicit secret(std::span<const std::byte, 32> seed)
      : slot([&](std::uint8_t* raw) {
          std::array<std::byte, crypto_sign_PUBLICKEYBYTES> public_key{};
          crypto_sign_seed_keypair(as_uint8(std::span{public_key}), raw, as_uint8(byte_view{seed}));
          id = hanse::identity::trusted(identity_kind::individual, public_key);
        }) {}

  hanse::identity id;
  internal::secret_slot slot; ///< the 64 bytes that libsodium signs with: the seed, then the public key
};

namespace {

/// The hashes of what this process has recently verified or signed. Adverts, blocks and events reach a node from
/// several neighbours, and hashing them takes a hundredth of the time that checking them takes.
template <std::size_t Places>
class good_hashes {
public:
  bool contains(const digest& hash) noexcept {
    const std::lock_guard guard{mutex_};
    return place_of(hash) == hash;
  }

  void add(const digest& hash) noexcept {
    const std::lock_guard guard{mutex_};
    place_of(hash) = hash;
  }

private:
  digest& place_of(const digest& hash) noexcept {
    std::size_t place = 0;
    std::memcpy(&place, hash.bytes.data(), sizeof place);
    return hashes_[place % hashes_.size()];
  }

  std::mutex mutex_;
  std::array<digest, Places> hashes_{};
};

constinit good_hashes<16'384> good_signatures;
/// A simulation of 10,000 nodes uses some 30,000 keys in turn. A node with few keys touches few of these pages.
constinit good_hashes<262'144> good_keys;

/// Runs `check` unless the same bytes are known to be good.
bool is_good(auto& known, std::initializer_list<byte_view> checked, auto check) noexcept {
  const auto hash = blake2b_256(checked);
  if (known.contains(hash)) return true;
  if (!check()) return false;
  known.add(hash);
  return true;
}

signature_bytes sign_ed25519(const std::uint8_t* secret, const identity& signer, byte_view message) {
  signature_bytes sig{};
  crypto_sign_detached(as_uint8(std::span{sig}), nullptr, as_uint8(message), message.size(), secret);
  good_signatures.add(blake2b_256({signer.bytes(), sig, message})); // as below: simulated nodes share a process
  return sig;
}

bool verify_ed25519(const identity& signer, byte_view message, const signature_bytes& sig) {
  internal::ensure_sodium();
  return is_good(good_signatures, {signer.bytes(), sig, message}, [&] { // the first two have a fixed length
    return crypto_sign_verify_detached(as_uint8(byte_view{sig}), as_uint8(message), message.size(),
                                       as_uint8(byte_view{signer.bytes()})) == 0;
  });
}

/// Whether `key` is a canonical point of the prime order L, which holds if (L - 1) * key + key is the neutral element.
/// crypto_core_ed25519_is_valid_point would do, but up to libsodium 1.0.20 it also accepts the order 2L
/// (CVE-2025-69277). The multiplication refuses whatever that function refuses.
bool has_prime_order(const std::uint8_t* key) {
  using element = std::array<std::uint8_t, crypto_core_ed25519_BYTES>;
  constexpr element one{1}; // as a scalar, and the encoding of the neutral element
  element order_less_one{}, product{}, sum{};
  crypto_core_ed25519_scalar_negate(order_less_one.data(), one.data());
  return crypto_scalarmult_ed25519_noclamp(product.data(), order_less_one.data(), key) == 0 &&
         crypto_core_ed25519_add(sum.data(), product.data(), key) == 0 && sum == one;
}

constexpr internal::signature_scheme ed25519_scheme{sign_ed25519, verify_ed25519};
thread_local const internal::signature_scheme* current_scheme = &ed25519_scheme;

} // namespace

const internal::signature_scheme* internal::exchange_signature_scheme(const signature_scheme* scheme) noexcept {
  return std::exchange(current_scheme, scheme);
}

expected<unit> check_public_key(std::span<const std::byte, 32> data) {
  internal::ensure_sodium();
  const auto is_point = [&] { return has_prime_order(as_uint8(byte_view{data})); };
  if (!is_good(good_keys, {data}, is_point)) return errc::weak_key;
  return ok();
}

bool verify_raw(const identity& signer, byte_view message, const signature_bytes& sig) noexcept {
  return signer.kind() == identity_kind::individual && current_scheme->verify(signer, message, sig);
}

key_pair key_pair::generate(random_source& random) {
  secret_bytes seed(32);
  random.fill(seed);
  return from_seed(std::span<const std::byte>{seed}.first<32>());
}

key_pair key_pair::from_seed(std::span<const std::byte, 32> seed) {
  key_pair made{std::make_shared<const secret>(seed)};
  is_good(good_keys, {made.identity().bytes()}, [] { return true; }); // spares check_public_key its work
  return made;
}

const identity& key_pair::identity() const noexcept {
  return secret_->id;
}

signature_bytes key_pair::sign_bytes(byte_view message) const {
  return current_scheme->sign(secret_->slot.data(), secret_->id, message);
}

std::span<const std::byte, 32> key_pair::seed() const noexcept {
  return std::as_bytes(std::span<const std::uint8_t, 32>{secret_->slot.data(), 32});
}

} // namespace hanse
