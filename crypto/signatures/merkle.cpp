// Computes the Merkle tree of a batch. signature.cpp signs its root.
#include "hanse/crypto/signatures/internal/merkle.hpp"

#include "hanse/crypto/sha256.hpp"
#include "hanse/crypto/signatures/internal/contexts.hpp"

namespace hanse::internal {

digest merkle_leaf(const batch_salt& salt, const digest& message_hash, merkle_hash by) noexcept {
  constexpr std::array prefix{std::byte{0x00}};
  if (by == merkle_hash::blake2b)
    return blake2b_256({prefix, as_byte_view(leaf_context_0_1), salt, message_hash.view()});
  return sha256({prefix, salt, message_hash.view()}); // one block of SHA-256
}

digest merkle_node(const digest& left, const digest& right, merkle_hash by) noexcept {
  constexpr std::array prefix{std::byte{0x01}};
  if (by == merkle_hash::blake2b) return blake2b_256({prefix, left.view(), right.view()});
  return sha256({prefix, left.view(), right.view()});
}

merkle_tree::merkle_tree(std::span<const digest> message_hashes, std::span<const batch_salt> salts, merkle_hash by) {
  assert(!message_hashes.empty() && message_hashes.size() == salts.size());
  std::vector<digest> level;
  level.reserve(message_hashes.size());
  for (std::size_t i = 0; i < message_hashes.size(); ++i) level.push_back(merkle_leaf(salts[i], message_hashes[i], by));
  while (level.size() > 1) {
    std::vector<digest> next;
    next.reserve((level.size() + 1) / 2);
    for (std::size_t i = 0; i + 1 < level.size(); i += 2) next.push_back(merkle_node(level[i], level[i + 1], by));
    if (level.size() % 2 != 0) next.push_back(level.back());
    levels_.push_back(std::move(level));
    level = std::move(next);
  }
  levels_.push_back(std::move(level));
}

std::vector<digest> merkle_tree::path(std::size_t index) const {
  std::vector<digest> siblings;
  for (const auto& level : levels_) {
    const auto sibling = index ^ 1;
    if (sibling < level.size()) siblings.push_back(level[sibling]);
    index /= 2;
  }
  return siblings;
}

std::size_t merkle_path_length(std::uint32_t count, std::uint32_t index) noexcept {
  std::size_t length = 0;
  for (std::uint32_t last = count - 1; last > 0; last /= 2, index /= 2)
    if (index % 2 == 1 || index < last) ++length; // else it is promoted and has no sibling at this level
  return length;
}

digest merkle_root_of(const digest& leaf, std::uint32_t count, std::uint32_t index, std::span<const digest> path,
                      merkle_hash by) noexcept {
  digest node = leaf;
  for (std::uint32_t last = count - 1; last > 0; last /= 2, index /= 2) {
    if (index % 2 == 0 && index == last) continue;
    node = index % 2 == 1 ? merkle_node(path.front(), node, by) : merkle_node(node, path.front(), by);
    path = path.subspan(1);
  }
  return node;
}

} // namespace hanse::internal
