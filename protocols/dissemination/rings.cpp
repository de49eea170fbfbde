#include "hanse/protocols/dissemination/rings.hpp"

#include <algorithm>

namespace hanse {

namespace {

std::uint64_t place_on_ring(const identity& node, std::size_t ring) {
  const auto key = node.bytes();
  const auto* part = key.data() + 8 * ring;
  std::uint64_t place = 0;
  for (std::size_t i = 0; i < 8; ++i) place = place << 8 | static_cast<std::uint64_t>(part[i]);
  return place;
}

} // namespace

std::vector<identity> ring_neighbours(const identity& self, const std::vector<identity>& others, std::size_t rings) {
  rings = std::min(rings, rings_max);
  if (others.size() <= 2 * rings) return others;
  std::vector<identity> found;
  for (std::size_t ring = 0; ring < rings; ++ring) {
    const auto own = place_on_ring(self, ring);
    const auto ahead = [own, ring](const identity& node) { return place_on_ring(node, ring) - own; }; // wraps around
    const auto [next, previous] = std::ranges::minmax_element(others, {}, ahead);
    found.push_back(*next);
    found.push_back(*previous);
  }
  std::ranges::sort(found);
  found.erase(std::unique(found.begin(), found.end()), found.end());
  return found;
}

} // namespace hanse
