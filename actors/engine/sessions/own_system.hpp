// The peers that belong to a program's own system, as the setting `hanse.own-peers` names them. They may do all that
// the peers of CAF's middleman may. See docs/guide/middleman.md.
#pragma once

#include "hanse/crypto/encryption/mac.hpp"
#include "hanse/crypto/identity.hpp"

#include <optional>
#include <set>

namespace hanse::internal {

inline constexpr std::size_t own_secret_size_min = 16; ///< bytes; each peer sees a proof, and could try short ones

/// Immutable.
class own_system {
public:
  /// Each entry is the identity of a node, "secret:TEXT" or "secret-file:PATH". Errors: `bad_config`.
  static expected<own_system> parse(const std::vector<std::string>& entries);

  bool is_empty() const noexcept { return nodes_.empty() && !secret_; }
  bool lists(const identity& node) const { return nodes_.contains(node); }

  /// Returns how the node `from` shows the node `to` that it has the secret. Empty if there is no secret.
  bytes proof(const identity& from, const identity& to) const;
  bool accepts(byte_view proof, const identity& from, const identity& to) const;

private:
  std::set<identity> nodes_;
  std::shared_ptr<const mac_key> secret_;
};

} // namespace hanse::internal
