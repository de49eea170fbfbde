// What a node stores about its own past: when its data began, and how much time it has counted since.
#pragma once

#include "hanse/actors/base/node_core.hpp"

namespace hanse::internal {

/// Restores the node's expiry_clock and `node_core::first_version`, and lets the clock store its later states.
/// `last_version` is that of the stored advert, or 0, and `version` that of this start. `is_copy`: the node starts from
/// a backup. Returns the records to write. Errors: those of the store, and of a damaged record.
expected<std::vector<record>> restore_age(node_core& core, std::uint64_t last_version, std::uint64_t version,
                                          bool is_copy);

} // namespace hanse::internal
