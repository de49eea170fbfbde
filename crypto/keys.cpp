// Ed25519 by libsodium. Secrets are in memory from sodium_malloc (guard pages, locked if the system allows it).
#include "hanse/crypto/keys.hpp"

#include "hanse/crypto/hash.hpp"
#include "hanse/crypto/internal/sodium.hpp"
#include "hanse/crypto/keys/secret_bytes.hpp"

#include <new>

namespace hanse {

/// The 64 bytes that libsodium signs with (seed, then public key), read-only once they are written.
struct key_pair::secret {
  explicit secret(std::span<const std::byte, 32> seed) {
    internal::ensure_sodium();
    raw = static_cast<std::uint8_t*>(sodium_malloc(crypto_sign_SECRETKEYBYTES));
    if (raw == nullptr) throw std::bad_alloc{};
    std::array<std::byte, crypto_sign_PUBLICKEYBYTES> public_key{};
    crypto_sign_seed_keypair(as_uint8(std::span{public_key}), raw, as_uint8(byte_view{seed}));
    sodium_mprotect_readonly(raw);
    id = hanse::identity::trusted(identity_kind::individual, public_key);
  }
  ~secret() { sodium_free(raw); } // wipes
  secret(const secret&) = delete;
  secret& operator=(const secret&) = delete;

  std::uint8_t* raw = nullptr;
  hanse::identity id;
};

namespace {

/// Returns the cache entry for a hash. The cache holds what this thread has recently verified or signed. Adverts,
/// blocks and events reach a node from several neighbours, and hashing them takes a hundredth of the time that checking
/// them takes. A larger table remembers more of them and costs each thread 32 bytes an entry.
digest& place_of(const digest& hash) noexcept {
  thread_local std::array<digest, 2048> good{};
  std::size_t place = 0;
  std::memcpy(&place, hash.bytes.data(), sizeof place);
  return good[place % good.size()];
}

/// Runs `check` unless the same bytes are known to be good.
template <class Check>
bool is_good(std::initializer_list<byte_view> checked, Check check) noexcept {
  const auto hash = blake2b_256(checked);
  auto& known = place_of(hash);
  if (known == hash) return true;
  if (!check()) return false;
  known = hash;
  return true;
}

} // namespace

expected<unit> check_public_key(std::span<const std::byte, 32> data) {
  internal::ensure_sodium();
  const auto is_point = [&] { return crypto_core_ed25519_is_valid_point(as_uint8(byte_view{data})) == 1; };
  if (!is_good({data}, is_point)) return errc::weak_key;
  return ok();
}

bool verify_raw(const identity& signer, byte_view message, const signature_bytes& sig) noexcept {
  if (signer.kind() != identity_kind::individual) return false;
  internal::ensure_sodium();
  return is_good({signer.bytes(), sig, message}, [&] { // the first two have a fixed length
    return crypto_sign_verify_detached(as_uint8(byte_view{sig}), as_uint8(message), message.size(),
                                       as_uint8(byte_view{signer.bytes()})) == 0;
  });
}

key_pair key_pair::generate(random_source& random) {
  secret_bytes seed(32);
  random.fill(seed);
  return from_seed(std::span<const std::byte>{seed}.first<32>());
}

key_pair key_pair::from_seed(std::span<const std::byte, 32> seed) {
  key_pair made{std::make_shared<const secret>(seed)};
  is_good({made.identity().bytes()}, [] { return true; }); // spares check_public_key its work
  return made;
}

const identity& key_pair::identity() const noexcept {
  return secret_->id;
}

signature_bytes key_pair::sign_bytes(byte_view message) const {
  signature_bytes sig{};
  crypto_sign_detached(as_uint8(std::span{sig}), nullptr, as_uint8(message), message.size(), secret_->raw);
  const auto hash = blake2b_256({secret_->id.bytes(), sig, message}); // as verify_raw: simulated nodes share a thread
  place_of(hash) = hash;
  return sig;
}

std::span<const std::byte, 32> key_pair::seed() const noexcept {
  return std::as_bytes(std::span<const std::uint8_t, 32>{secret_->raw, 32});
}

} // namespace hanse
