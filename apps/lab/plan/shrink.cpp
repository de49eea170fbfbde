#include "hanse/lab/plan/shrink.hpp"

#include <algorithm>

namespace hanse::sim {

std::vector<action> minimize(std::vector<action> best, std::uint32_t runs_max,
                             const std::function<bool(const std::vector<action>&)>& fails) {
  const auto attempt = [&](std::vector<action> fewer) {
    if (runs_max == 0 || fewer.size() == best.size()) return false;
    --runs_max;
    if (!fails(fewer)) return false;
    best = std::move(fewer);
    return true;
  };
  const auto without = [&](auto unwanted) {
    auto fewer = best;
    std::erase_if(fewer, unwanted);
    attempt(std::move(fewer));
  };
  for (std::size_t kind = 0; kind < words<action_kind>.size(); ++kind)
    without([kind](const action& a) { return static_cast<std::size_t>(a.what) == kind; });
  std::uint32_t nodes = 0;
  for (const auto& a : best)
    if (a.a != any_node) nodes = std::max(nodes, a.a + 1);
  for (std::uint32_t n = 0; n < nodes && runs_max > 0; ++n) without([n](const action& a) { return a.a == n; });

  // This is ddmin without its tests of single parts, which rarely fail if the failure needs a sequence of actions.
  std::size_t parts = 2;
  while (runs_max > 0 && best.size() >= 2) {
    const auto size = (best.size() + parts - 1) / parts;
    bool smaller = false;
    for (std::size_t begin = 0; begin < best.size() && runs_max > 0;) {
      auto fewer = best;
      const auto end = std::min(begin + size, fewer.size());
      fewer.erase(fewer.begin() + static_cast<std::ptrdiff_t>(begin), fewer.begin() + static_cast<std::ptrdiff_t>(end));
      if (attempt(std::move(fewer)))
        smaller = true; // the actions after the removed ones now begin at `begin`
      else
        begin = end;
    }
    if (size == 1 && !smaller) break;
    parts = smaller ? std::max<std::size_t>(parts - 1, 2) : std::min(parts * 2, best.size());
  }
  return best;
}

} // namespace hanse::sim
