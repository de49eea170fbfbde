// Says what a domain would lose with one of its nodes, for the commands that remove a node, and `doctor`.
// actors/parts/internal/last_copies.hpp has the rules.
#pragma once

#include "hanse/actors/operation.hpp"
#include "hanse/control/requests/domains.hpp"

namespace hanse::app {

using internal::shown_name_of;

/// Returns the members of a domain, or of its heir, that this node can reach. This node is among them.
expected<std::set<identity>> online_members(const node_parts& n, const identity& domain);

/// Returns the topics of a domain of which `member` may have the last copy.
expected<std::vector<last_copy>> topics_with_last_copy_at(const node_parts& n, const identity& domain,
                                                          const identity& member);

/// Returns the size of the replicas that this node holds for a member.
expected<std::uint64_t> bytes_held_for(const node_parts& n, const identity& domain, const identity& member);

/// Returns the name of a node, or its short identity if it has none.
std::string shown_name_of(const node_parts& n, const identity& node);

} // namespace hanse::app
