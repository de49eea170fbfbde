// The protocols that a domain's configuration may name on this node: for membership, dissemination and storage. A
// program adds its own protocols here before the node starts.
#pragma once

#include "hanse/domains/config/domain_config.hpp"
#include "hanse/domains/membership/membership_protocol.hpp"
#include "hanse/domains/storage/storage_protocol.hpp"
#include "hanse/protocols/dissemination/dissemination.hpp"

namespace hanse {

/// A parameter of every membership protocol: introducers remove members that have been silent for so many seconds.
inline constexpr const char* remove_silent_parameter = "remove_silent_s";

/// Returns that time, or 0 if nobody is removed. Error: `bad_config`.
expected<time_ms> remove_silent_ms(const protocol_stack& stack);

/// Known protocols by kind.
struct domain_protocols {
  protocol_registry<membership_factory> membership;
  dissemination_registry dissemination;
  storage_registry storage;

  /// The protocols that Hanse has: membership blocklace/1.0, blocklace/2.0; dissemination full-mesh/1.0,
  /// plumtree/1.0; storage blocks/1.0.
  static domain_protocols builtin();

  /// Checks that this node can run the whole stack, then creates its membership.
  /// Errors: `unsupported_protocol`, `unsupported_version`, `bad_config`; the detail names the protocol.
  expected<std::unique_ptr<membership_protocol>> open(const protocol_stack& stack, const membership_setup& setup) const;
};

} // namespace hanse
