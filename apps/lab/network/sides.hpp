// A partition of the network is its sides. Their size grows with the nodes, and not with the pairs of nodes.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

namespace hanse::sim {

/// The nodes of one side cannot reach those of another. A node that is on no side is not affected.
template <class Node>
struct sides_of {
  std::vector<std::vector<Node>> groups = {};
  bool one_way = false;    ///< only what the first side sends is blocked
  std::uint64_t reach = 0; ///< the sides form a ring, in which each still reaches so many to its left and to its right
  friend bool operator==(const sides_of&, const sides_of&) = default;
};

using node_sides = sides_of<std::uint32_t>; ///< by the indices of the nodes
using named_sides = sides_of<std::string>;

named_sides with_names(const node_sides& sides, const std::vector<std::string>& names);

/// Returns "a, b | c", or "a, b cannot reach c".
std::string in_words(const named_sides& sides);

/// Says quickly whether a partition blocks the path from one node to another.
class blocked_paths {
public:
  explicit blocked_paths(const named_sides& sides);
  bool contains(const std::string& from, const std::string& to) const;

private:
  std::unordered_map<std::string, std::size_t> side_of_;
  std::size_t sides_, reach_;
  bool is_one_way_;
};

using shared_paths = std::shared_ptr<const blocked_paths>;

/// A partition that is in force.
struct blockage {
  shared_paths paths;
  bool loses_messages = true; ///< the unreliable messages of engines do not arrive afterwards
};

} // namespace hanse::sim
