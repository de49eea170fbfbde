// Who has told an actor of an address. An actor that replies to a sender, or calls a handle that it was given, sends
// where somebody else has pointed. Its message carries those others, so that the receiver can ask whether they may call
// it themselves (protocols/routing/gate.hpp).
#pragma once

#include "hanse/crypto/identity.hpp"

#include <map>
#include <vector>

namespace hanse::internal {

inline constexpr std::size_t namers_max = 16; ///< more count as one unknown party, which only open engines admit
inline constexpr std::size_t passed_handles_max = 32; ///< more handles in one message share one lineage

/// An engine or a node, and the node that hosts it. An empty party stands for somebody unknown.
struct party {
  identity id = {}, node = {};
  friend auto operator<=>(const party&, const party&) = default;
};

/// The parties that have named one address. It is empty if the program has chosen the address, or if an actor has named
/// itself.
struct lineage {
  std::vector<party> namers = {}; ///< the delegation chain, in ascending order
  std::uint16_t hops = 0;         ///< how many messages have followed each other since the address was first named

  explicit operator bool() const noexcept { return !namers.empty(); }
  friend auto operator<=>(const lineage&, const lineage&) = default;

  void add(const party& namer);
  void add(const lineage& other);
};

/// The lineages of the sender and the handles that a message passes on, by their engine or node. That of the empty
/// identity holds for all of them.
using passed_handles = std::map<identity, lineage>;

/// Notes that a message passes on a handle to `at`.
void note_passed(passed_handles& passed, const identity& at, const lineage& named);

/// What a received message says about the addresses in it.
struct provenance {
  party signer = {};
  lineage of_message = {}; ///< these parties have caused the message, and so all that follows from it
  passed_handles passed = {};

  /// Returns the lineage of the message's sender, or of a handle in it, whose engine or node is `at`.
  lineage of(const identity& at) const;
};

} // namespace hanse::internal
