// The blocks and values in a sync file. Nobody can be asked, so the writer goes by the
// holdings that the other site has described in its last file. Layout: domains/files/sync_file.cpp.
#include "hanse/domains/membership/domain_lattice.hpp"
#include "hanse/domains/values/internal/shared_values.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

namespace hanse {

namespace {

constexpr std::uint8_t held_depth_max = 3; // 4096 hashes; more: fewer unchanged values travel with a changed one
constexpr std::size_t held_ranges_max = 4096;
constexpr std::size_t held_tips_max = 65'536;
constexpr std::size_t sync_item_bytes = std::size_t{256} * 1024;
constexpr std::size_t holdings_size_max = std::size_t{8} << 20;

struct held_tip {
  identity creator;
  std::uint64_t seq = 0;
  block_id id;
};

struct held_state {
  std::vector<held_tip> tips = {};
  std::uint8_t depth = 0;
  std::vector<internal::short_hash> hashes = {}; ///< of all ranges of that depth
};

constexpr auto held_fields = [](auto& h, const auto& f) {
  constexpr auto tip_fields = [](auto& t, const auto& g) { g(t.creator, t.seq, t.id); };
  f(internal::list_of(h.tips, held_tips_max, tip_fields), internal::field(h.depth, held_depth_max),
    internal::list_of(h.hashes, held_ranges_max));
};

internal::value_range range_at(std::size_t index, std::uint8_t depth) {
  return {depth == 0 ? 0 : std::uint64_t{index} << (64 - 4 * depth), depth};
}

/// Packs blocks or entries into items of a moderate size.
class item_packer {
public:
  item_packer(bool has_values, std::vector<bytes>& items) : has_values_(has_values), items_(items) {}

  void add(byte_view wire) {
    wires_.push_back(wire);
    size_ += wire.size();
    if (size_ >= sync_item_bytes) finish();
  }

  void finish() {
    if (!wires_.empty()) items_.push_back(internal::encode_array(has_values_, std::exchange(wires_, {})));
    size_ = 0;
  }

private:
  bool has_values_;
  std::vector<bytes>& items_;
  std::vector<byte_view> wires_;
  std::size_t size_ = 0;
};

/// A tip that is unknown here stands for the earlier blocks of its creator, unless that creator has forked.
bool is_held(const blocklace& lace, block_index b, const std::multimap<identity, held_tip>& tips) {
  const auto& g = lace.graph();
  const auto [first, last] = tips.equal_range(g.creator(b));
  return std::any_of(first, last, [&](const auto& entry) {
    if (const auto known = g.find(entry.second.id); known != no_block) return known == b || g.in_past(b, known);
    const auto own = g.tips_of(*g.find_creator(entry.first));
    return own.size() == 1 && g[own.front()].seq < entry.second.seq && !lace.forked().contains(entry.first);
  });
}

} // namespace

bytes domain_lattice::holdings() const {
  held_state held;
  const auto& g = lace_.graph();
  for (creator_index c = 0; c < g.creators(); ++c)
    for (const auto tip : g.tips_of(c)) held.tips.push_back({g.creator_id(c), g[tip].seq, g[tip].id});
  const auto& table = values_->table();
  while (held.depth < held_depth_max && !table.leaf(range_at(0, held.depth))) ++held.depth;
  for (std::size_t i = 0; i < std::size_t{1} << 4 * held.depth; ++i)
    held.hashes.push_back(table.hash_of(range_at(i, held.depth)));
  bytes wire;
  held_fields(held, [&wire](const auto&... fields) { wire = internal::encode_array(fields...); });
  return wire;
}

expected<std::vector<bytes>> domain_lattice::news_for(byte_view theirs) const {
  if (!map_.has_entries())
    return error{errc::unsupported_protocol,
                 "the domain still uses blocklace/1; its owner runs `hanse domain upgrade` first"};
  held_state held;
  if (!theirs.empty()) {
    msgpack_reader in{theirs, holdings_size_max};
    held_fields(held, [&in](auto&&... fields) { internal::read_array(in, fields...); });
    HANSE_CHECK(in.finish());
  }
  held.hashes.resize(std::size_t{1} << 4 * held.depth);
  std::multimap<identity, held_tip> tips;
  for (const auto& tip : held.tips) tips.emplace(tip.creator, tip);

  std::vector<bytes> items;
  item_packer blocks{false, items}, entries{true, items};
  for (const auto b : lace_.accepted()) {
    if (is_held(lace_, b, tips) || !lace_.may_send(b)) continue;
    if (lace_.graph()[b].bare && theirs.empty()) continue; // the answer to this file will say whether it is needed
    if (lace_.graph()[b].bare)
      return error{
          errc::unsupported_protocol,
          "a checkpoint has dropped blocks of blocklace/1 that the other site lacks; the sites must meet online once"};
    blocks.add(lace_.graph()[b].wire.view());
  }
  blocks.finish();
  for (std::size_t i = 0; i < held.hashes.size(); ++i) {
    const auto range = range_at(i, held.depth);
    if (values_->table().hash_of(range) == held.hashes[i]) continue;
    const auto all = values_->table().leaf(range, SIZE_MAX);
    for (const auto& entry : all.value_or(internal::value_list{}))
      if (entry->signature != internal::entry_signature::missing) entries.add(entry->wire);
  }
  entries.finish();
  return items;
}

/// The blocks may be the first word of their writer's admission, so only a removed node is refused for them.
expected<news_count> domain_lattice::take_news(const identity& author, byte_view item, time_ms now,
                                               membership_effects& out) {
  bool has_values = false;
  std::vector<byte_view> wires;
  msgpack_reader in{item};
  internal::read_array(in, has_values, internal::list_of(wires, internal::message_entries_max, block_size_max));
  HANSE_CHECK(in.finish());
  if (has_values ? !map_.is_member(author) : map_.was_member(author))
    return error{errc::permission_denied,
                 "its writer is no member, as far as this node knows; if it is new, let it answer a file of this node"};
  if (has_values) {
    auto count = values_->take_from_file(wires, now);
    values_->flush(now, out);
    return count;
  }
  const auto before = lace_.accepted().size();
  std::vector<shared_bytes> blocks;
  std::transform(wires.begin(), wires.end(), std::back_inserter(blocks), shared_bytes::copy_of);
  lace_.accept(author, blocks, lace_effects_);
  perform(now, out);
  const auto is_missing = [this](const shared_bytes& wire) {
    const auto b = decode_block(wire);
    return !b || lace_.graph().find(b->id) == no_block;
  };
  const news_count count{lace_.accepted().size() - before,
                         static_cast<std::size_t>(std::count_if(blocks.begin(), blocks.end(), is_missing))};
  if (count.taken > 0)
    for (const auto& peer : sync_.near_peers()) peer_up(peer, now, out);
  return count;
}

} // namespace hanse
