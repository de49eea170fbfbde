// The graph of blocks whose whole past is here: which block precedes which. Signatures are verified before. Every
// answer about a block is a function of its causal past. Source: Almeida & Shapiro, arXiv 2402.08068. No recursion,
// because a chain may be as long as memory allows.
//
// A lane is a chain of blocks by one creator; a fork begins another lane. The past of a block is a prefix of every
// lane. So one count per lane (lane_clock) tells whether x is in the past of y, at the cost of walking down a small
// tree.
#pragma once

#include "hanse/protocols/blocklace/block.hpp"
#include "hanse/protocols/blocklace/block_rules.hpp"
#include "hanse/protocols/blocklace/lane_clock.hpp"

#include <unordered_map>

#pragma push_macro("slots") // Qt defines it
#undef slots

namespace hanse {

using creator_index = std::uint32_t;

/// A block in the graph.
struct placed_block {
  block_id id;
  shared_bytes wire;
  std::vector<block_index> preds; ///< without self_prev
  block_index self_prev = no_block;
  creator_index creator = 0;
  std::uint64_t seq = 0;
  std::uint32_t height = 0; ///< 1 + the largest of its preds and self_prev
  std::uint32_t lane = 0;
  std::uint32_t place = 0; ///< 1, 2, … in its lane
  std::uint32_t payload_at = 0, payload_size = 0;
  std::uint32_t size = 0;      ///< of header and payload, even if that was dropped
  std::uint64_t stored_at = 0; ///< position in the order of acceptance; set by blocklace
  bool here = false;           ///< false: a free slot
  bool bare = false;
  lane_clock past; ///< includes the block itself
};

/// A hash that names a set of blocks together with everything in their past. `maximal`: the blocks that are in the past
/// of no other.
digest name_blocks(std::vector<block_id> maximal);

class lace_graph {
public:
  lace_graph(const identity& domain, block_rules& rules) : domain_(domain), rules_(rules) {}

  const identity& domain() const noexcept { return domain_; }

  /// Adds a block whose predecessors are all placed. Preconditions: it is of this domain and not placed yet. Returns
  /// no_block if it is ill-formed or the rules do not allow it.
  block_index place(const block& b);

  /// Removes the newest block of a lane. Precondition: nothing points at it.
  void remove(block_index b);

  block_index find(const block_id& id) const noexcept;
  const placed_block& operator[](block_index b) const noexcept { return blocks_[b]; }
  placed_block& at(block_index b) noexcept { return blocks_[b]; }
  std::size_t slots() const noexcept { return blocks_.size(); } ///< all indices are smaller
  std::size_t size() const noexcept { return by_id_.size(); }

  byte_view payload(block_index b) const noexcept {
    return blocks_[b].wire.view().subspan(blocks_[b].payload_at, blocks_[b].payload_size);
  }
  const identity& creator(block_index b) const noexcept { return creators_[blocks_[b].creator].id; }
  const identity& creator_id(creator_index c) const noexcept { return creators_[c].id; }
  std::optional<creator_index> find_creator(const identity& id) const noexcept;
  std::size_t creators() const noexcept { return creators_.size(); }

  /// The lanes of a creator.
  const std::vector<std::uint32_t>& lanes_of(creator_index c) const noexcept { return creators_[c].lanes; }
  /// The blocks of a lane, without those before a fork, which are in another lane.
  const std::vector<block_index>& lane(std::uint32_t l) const noexcept { return lanes_[l]; }

  /// Whether x is y or in its causal past.
  bool in_past(block_index x, block_index y) const noexcept {
    return blocks_[y].past.get(blocks_[x].lane) >= blocks_[x].place;
  }
  bool concurrent(block_index x, block_index y) const noexcept { return !in_past(x, y) && !in_past(y, x); }

  /// Another block with the same creator and seq as `b`, which is the proof of a fork; no_block if there is none.
  block_index twin(block_index b) const noexcept;

  /// Names the set of blocks in the past of `b`. Equal for two blocks if and only if their pasts are equal.
  digest past_name(block_index b) const;

  /// The blocks of a creator that are not in the past of its other blocks. There is one, unless the creator forked.
  std::vector<block_index> tips_of(creator_index c) const;

  /// Drops the payload of a block.
  void strip(block_index b);

private:
  struct creator_entry {
    identity id;
    std::vector<std::uint32_t> lanes;
  };

  block_index at_seq(std::uint32_t lane, std::uint64_t seq) const noexcept;
  block_index new_slot();
  creator_index intern(const identity& id);
  void join_lane(placed_block& b);
  void unlink(block_index b);
  bool is_well_formed(const placed_block& b) const;
  void merge_pasts(placed_block& b);

  identity domain_;
  block_rules& rules_;
  std::vector<placed_block> blocks_;
  std::vector<block_index> free_;
  std::unordered_map<block_id, block_index> by_id_;
  std::vector<creator_entry> creators_;
  std::unordered_map<identity, creator_index> creator_by_id_;
  std::vector<std::vector<block_index>> lanes_;
  std::vector<std::uint32_t> free_lanes_;
};

} // namespace hanse

#pragma pop_macro("slots")
