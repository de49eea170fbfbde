// The Merkle tree of a batch: leaves, root and inclusion paths of RFC 6962 section 2.1, with SHA-256. It is built level
// by level; promoting an odd last node gives the same tree as the RFC's split.
#pragma once

#include "hanse/crypto/hash.hpp"
#include "hanse/crypto/signatures/signature.hpp"

namespace hanse::internal {

/// The hash function of a tree. Hanse 0.1 used BLAKE2b.
enum class merkle_hash : std::uint8_t { sha256, blake2b };

digest merkle_leaf(const batch_salt& salt, const digest& message_hash, merkle_hash by = merkle_hash::sha256) noexcept;
digest merkle_node(const digest& left, const digest& right, merkle_hash by = merkle_hash::sha256) noexcept;

class merkle_tree {
public:
  /// Precondition: there are as many salts as hashes, and at least one.
  merkle_tree(std::span<const digest> message_hashes, std::span<const batch_salt> salts,
              merkle_hash by = merkle_hash::sha256);

  const digest& root() const noexcept { return levels_.back().front(); }

  /// From the leaf's sibling upwards. Precondition: index is below the number of leaves.
  std::vector<digest> path(std::size_t index) const;

private:
  std::vector<std::vector<digest>> levels_; ///< the leaves first, the root last
};

/// The number of siblings in the path of leaf `index` of `count`. Precondition: index < count.
std::size_t merkle_path_length(std::uint32_t count, std::uint32_t index) noexcept;

/// The root that results from `leaf` at `index` of `count` and `path`. Precondition: the path has the length above.
digest merkle_root_of(const digest& leaf, std::uint32_t count, std::uint32_t index, std::span<const digest> path,
                      merkle_hash by = merkle_hash::sha256) noexcept;

} // namespace hanse::internal
