#include "hanse/lab/network/sides.hpp"

#include <algorithm>

namespace hanse::sim {

named_sides with_names(const node_sides& sides, const std::vector<std::string>& names) {
  named_sides named{{}, sides.one_way, sides.reach};
  for (const auto& group : sides.groups) {
    auto& members = named.groups.emplace_back();
    for (const auto node : group)
      if (node < names.size()) members.push_back(names[node]);
  }
  return named;
}

std::string in_words(const named_sides& sides) {
  std::string text;
  for (std::size_t side = 0; side < sides.groups.size(); ++side) {
    const auto& group = sides.groups[side];
    if (side > 0) text += sides.one_way && side == 1 ? " cannot reach " : sides.one_way ? ", " : " | ";
    for (const auto& node : group) text += (&node == &group.front() ? "" : ", ") + node;
  }
  return sides.reach == 0 ? text : text + " in a ring with a reach of " + std::to_string(sides.reach);
}

blocked_paths::blocked_paths(const named_sides& sides)
    : sides_(sides.groups.size()), reach_(sides.reach), is_one_way_(sides.one_way) {
  for (std::size_t side = 0; side < sides_; ++side)
    for (const auto& node : sides.groups[side]) side_of_.emplace(node, side);
}

bool blocked_paths::contains(const std::string& from, const std::string& to) const {
  const auto sender = side_of_.find(from), receiver = side_of_.find(to);
  if (sender == side_of_.end() || receiver == side_of_.end() || (is_one_way_ && sender->second != 0)) return false;
  const auto [low, high] = std::minmax(sender->second, receiver->second);
  return std::min(high - low, sides_ - (high - low)) > reach_;
}

} // namespace hanse::sim
