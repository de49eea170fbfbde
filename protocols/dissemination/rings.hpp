// An overlay that follows from a list of nodes, so that nobody has to negotiate it. All nodes lie on several rings, in
// another order on each, and a node's neighbours are the two next to it on every ring. A node's places depend only on
// its key. So all domains and topics with the same nodes have the same neighbours, and share their links.
#pragma once

#include "hanse/crypto/identity.hpp"
#include "hanse/protocols/wire/shared_bytes.hpp"

#include <vector>

namespace hanse {

inline constexpr std::size_t rings_max = 4; ///< each ring takes its order from 8 of the 32 bytes of a key

/// Returns the neighbours of `self` among `others`, ascending: two for each ring, or fewer if rings agree. If there are
/// no more nodes than that, all are neighbours. Preconditions: `others` is ascending and lacks `self`.
std::vector<identity> ring_neighbours(const identity& self, const std::vector<identity>& others, std::size_t rings);

/// What a node knows about another member of its domain from the domain's overlay (domains/overlay).
struct overlay_member {
  bool is_neighbour = false;
  bool is_reachable = false; ///< it has a link to this node, or is not known to be away
  shared_bytes roster = {};  ///< the topics that it takes part in, from `topics::take_rosters`; empty: not known
};

} // namespace hanse
