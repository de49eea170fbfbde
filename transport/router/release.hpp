// Which release a node runs, and whether this node works with it. Nodes upgrade one by one from the last release only.
//
// A node's advert states its release as the minor version of `hanse.actors`: release 0.10 lists `hanse.actors/1.10`.
// Earlier releases list a lower version or none.
#pragma once

#include "hanse/protocols/routing/advert.hpp"

namespace hanse::internal {

inline constexpr std::uint16_t release_number = 11;        ///< raise it with each release
inline constexpr std::uint16_t oldest_release_number = 10; ///< what the release before this one states

/// What a node lists in its advert to state its release.
protocol_id release_protocol();

/// Whether a node states the last release or a later one.
bool has_supported_release(const node_advert& advert);

/// Checks that a node is not too old. A foreign peer has no release, and always passes.
/// Error: `unsupported_version`, which says what to do.
expected<unit> check_release(const node_advert& advert);

} // namespace hanse::internal
