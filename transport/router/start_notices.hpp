// Decides which nodes hear from a node that has just started. Without that, its peers would wait for their next redial,
// and they would never find it at a new address.
#pragma once

#include "hanse/transport/router/router.hpp"

namespace hanse {

/// With more notices, dials to nodes that are gone would use up the handshakes that real messages need.
inline constexpr std::size_t start_notices_max = 24;

/// Returns empty messages that make the node dial the most trusted of the `known` nodes for half a minute. These pass
/// its new advert on. Pinned nodes get none, because their links are permanent.
inline std::vector<post> start_notices(const identity& self, std::vector<peer_info> known) {
  std::erase_if(known, [](const peer_info& p) { return p.pinned || p.trust < trust_default || p.addresses.empty(); });
  std::ranges::stable_sort(known, std::greater{}, [](const peer_info& p) { return std::pair{p.trust, p.reputation}; });
  known.resize(std::min(known.size(), start_notices_max));
  std::vector<post> notices;
  for (const auto& p : known) notices.push_back(note_to(self, p.id, node_protocol(), {}, 30'000));
  return notices;
}

} // namespace hanse
