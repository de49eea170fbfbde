// An identity: the sender or receiver of a message. 33 bytes on the wire: a kind, and an Ed25519 key or the hash of a
// group's descriptor (composite.hpp). As text: bech32m (BIP-350).
#pragma once

#include "hanse/crypto/bytes.hpp"

#include <functional>

namespace hanse {

/// What the 32 bytes of an identity are.
enum class identity_kind : std::uint8_t {
  none = 0,       ///< no identity; never valid on the wire
  individual = 1, ///< an Ed25519 public key, text prefix `hk`
  composite = 2,  ///< the hash of a composite descriptor, text prefix `hg`
};

/// A cryptographic address. Default-constructed: none.
class identity {
public:
  static constexpr std::size_t size_bytes = 33;

  identity() = default;

  /// For bytes that were checked already, such as a loaded key or a computed hash. Input from peers goes through
  /// `decode`.
  static identity trusted(identity_kind kind, std::span<const std::byte, 32> data) noexcept;

  /// Reads the 33 bytes of the wire form.
  /// Errors: `truncated`, `trailing_bytes`, `bad_type` (kind), `weak_key` (an individual key that is no canonical point
  /// of the prime-order group). The bytes of a composite are an opaque hash.
  static expected<identity> decode(byte_view wire);

  /// Reads the wire format, but checks only kind and length. For the envelope decoder, where the full check would cost
  /// about as much as the signature. `verify` refuses small-order and non-canonical keys itself, so nothing that is
  /// signed by one is ever accepted. Keys outside of the prime-order group are not found then. They only let their
  /// owner sign, and `decode` refuses them in adverts, files and configurations.
  /// Errors: `truncated`, `trailing_bytes`, `bad_type`.
  static expected<identity> decode_unchecked(byte_view wire);

  /// Reads `hk1…` or `hg1…`, also in all upper case (QR codes).
  /// Errors: `bad_value`, `bad_checksum`, `not_canonical`, `weak_key`, `too_long`.
  static expected<identity> parse(std::string_view text);

  identity_kind kind() const noexcept { return static_cast<identity_kind>(wire_[0]); }
  bool is_none() const noexcept { return kind() == identity_kind::none; }
  explicit operator bool() const noexcept { return !is_none(); }

  /// The wire form: kind, then the 32 bytes.
  byte_view wire() const noexcept { return wire_; }

  /// The key or the hash, without the kind.
  std::span<const std::byte, 32> bytes() const noexcept { return std::span<const std::byte, 33>{wire_}.subspan<1>(); }

  friend bool operator==(const identity& a, const identity& b) noexcept {
    return a.kind() == b.kind() && equal(a.bytes(), b.bytes()); // compilers compare 32 bytes without a call, but not 33
  }
  friend std::strong_ordering operator<=>(const identity& a, const identity& b) noexcept {
    return compare(a.wire_, b.wire_);
  }

private:
  std::array<std::byte, size_bytes> wire_{};
};

/// Bech32m text, `hk1…` or `hg1…`; "none" for no identity.
std::string to_string(const identity& id);

/// The first 10 characters of the text form and "…", for tables and logs; never parsed back.
std::string to_short_string(const identity& id);

} // namespace hanse

template <>
struct std::hash<hanse::identity> {
  std::size_t operator()(const hanse::identity& id) const noexcept {
    std::size_t h; // the bytes are a key or a hash: any 8 of them are well spread
    std::memcpy(&h, id.bytes().data(), sizeof h);
    return h;
  }
};
