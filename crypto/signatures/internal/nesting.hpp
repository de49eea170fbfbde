// Walks the nested groups below a composite identity once, within the limits of composite.hpp.
#pragma once

#include "hanse/crypto/signatures/composite.hpp"

#include <set>

namespace hanse::internal {

/// What a walk from a root found.
struct nesting_result {
  bool reached = false;            ///< the signers reach the root's threshold
  bool complete = true;            ///< every group on the way was in the table
  std::set<identity> groups;       ///< the groups in the table with a signer below them
  std::set<identity> signers_seen; ///< the signers that are members somewhere
};

/// Walks from `root`; `signers` is sorted ascending. A group that is not in the table counts as one leaf and as not
/// reached. The work is bounded by depth x leaves, whatever the table holds.
/// Errors: `too_deep`, `too_long` (leaves).
expected<nesting_result> walk_nesting(const identity& root, const composite_table& table,
                                      std::span<const identity> signers, std::size_t leaves_max = composite_leaves_max);

/// These are make_composite and decode_composite with another limit. A group that only certifies values may be larger
/// than one that takes messages.
expected<composite_descriptor> make_descriptor(std::uint32_t threshold, std::vector<composite_member> members,
                                               std::size_t leaves_max);
expected<composite_descriptor> decode_descriptor(byte_view wire, std::size_t leaves_max);

} // namespace hanse::internal
