// A value with the signatures of one identity or of a group, without its C++ type. actors/signed.hpp has the typed
// forms. The format is in docs/reference/signed.md:
//
//   ["hanse-signed-v1", type, context, value, [signer, [descriptor, …]], [signature or nil for each member]]
#pragma once

#include "hanse/crypto/signatures/signature.hpp"
#include "hanse/protocols/signed/signer_group.hpp"
#include "hanse/protocols/wire/call_header.hpp"

#include <string>

namespace hanse {

inline constexpr std::size_t signed_label_size_max = 256; ///< bytes of a type's name, and of a context

/// What a signer says: a value of a type, in a context.
struct statement {
  std::string type;
  std::string context;
  bytes value; ///< one value in canonical msgpack
  friend bool operator==(const statement&, const statement&) = default;
};

/// Returns [type, context, value], whose hash is signed.
bytes encode(const statement& said);

/// Errors: `too_long`, `bad_value` (a label is not UTF-8), and those of msgpack_reader for the value.
expected<unit> check(const statement& said);

/// A statement whose signatures were verified, and are enough for its signer. There is no other way to make one, so the
/// default is empty. Immutable, and cheap to copy.
class evidence {
public:
  evidence();

  /// Signs a statement, with each -0.0 replaced by 0.0, which is equal to it. Errors: those of `check`.
  static expected<evidence> sign(const key_pair& key, statement said);

  /// Verifies an individual's signature of a statement that `sign` has taken. Errors: those of `check`, `weak_key`,
  /// `bad_signature`.
  static expected<evidence> verify(statement said, const member_signature& signature);

  /// Makes the certificate of `group` from its members' evidence for one statement. It leaves out other signers.
  /// Errors: `bad_value` (the statements differ), `threshold_not_met`.
  static expected<evidence> combine(const signer_group& group, std::span<const evidence> parts);

  /// Reads and verifies. Errors: those of msgpack_reader, `bad_version`, `not_found` (a descriptor), `weak_key`,
  /// `threshold_not_met`, `bad_signature`, and `bad_type` if `type` is given and the statement has another.
  static expected<evidence> decode(byte_view wire, std::optional<std::string_view> type = {});

  explicit operator bool() const noexcept { return !wire().empty(); }

  const statement& said() const noexcept { return state_->said; }
  const digest& hash() const noexcept { return state_->hash; } ///< of the statement, so it is the same for all signers
  const signer_group& group() const noexcept { return state_->group; }
  const identity& signer() const noexcept { return group().id(); }

  /// The individuals that have signed, ascending.
  std::vector<identity> signers() const;

  const std::vector<member_signature>& signatures() const noexcept { return state_->signatures; } ///< of these

  /// Returns the evidence of each of them.
  std::vector<evidence> split() const;

  /// The bytes to send or store. They are those that `decode` has read.
  const bytes& wire() const noexcept { return state_->wire; }

  friend bool operator==(const evidence& a, const evidence& b) noexcept { return a.wire() == b.wire(); }

private:
  struct state {
    statement said;
    digest hash;
    signer_group group;
    std::vector<member_signature> signatures; ///< ascending by signer
    bytes wire;
  };

  /// Writes `wire` if it is empty.
  explicit evidence(state verified);

  std::shared_ptr<const state> state_;
};

} // namespace hanse
