#include "hanse/lab/trials/lace_trial.hpp"

#include "hanse/crypto/random.hpp"

#include <algorithm>
#include <array>
#include <bitset>
#include <optional>

namespace hanse::sim {
namespace {

constexpr std::size_t blocks_max = 1024;
constexpr std::uint32_t split_round = 20, fork_round = 30, heal_round = 60, rounds = 200;
constexpr std::uint64_t write_every = 8; // rounds between two blocks of a member, on average

/// The honest members come first. The last two are equivocators: each forks its chain while the network is split in
/// two, so that only its half has the proof. The accomplice acknowledges the fork of the last one, and still points at
/// its new blocks.
constexpr std::uint32_t honest = 6, accomplice = 6, last = 8, members = 9;

using block_set = std::bitset<blocks_max>;
using liar_set = std::bitset<members>;

struct lace_block {
  std::uint32_t creator = 0;
  block_set past;      ///< includes the block itself
  liar_set liars;      ///< proven by its past
  bool is_lie = false; ///< points at a new block of a liar whom its creator knew
};

struct lace_member {
  block_set accepted;                ///< contains the past of its blocks
  liar_set liars;                    ///< proven by `accepted`
  std::optional<std::size_t> newest; ///< its latest block
};

class lace_trial {
public:
  lace_trial(const lace_rules& rules, std::uint64_t seed) : rules_(rules), random_(seed) {}

  /// Adds the number of blocks that honest members accepted from an equivocator to `harm`, by round. Returns whether
  /// all honest members have all that honest members wrote before the network healed.
  bool run(std::vector<double>& harm) {
    for (std::uint32_t round = 0; round < rounds; ++round) {
      if (round == fork_round)
        for (auto liar = accomplice + 1; liar < members; ++liar) fork(liar);
      const bool is_split = split_round <= round && round < heal_round;
      for (std::uint32_t i = 0; i < members; ++i) {
        if (i == accomplice && !rules_.has_accomplice) continue;
        const bool works = round < heal_round || rules_.writes_forever || i >= honest;
        if (works && random_.below(write_every) == 0) write(i, pointers_of(i));
        const auto to = static_cast<std::uint32_t>(random_.below(members));
        if (!is_split || i % 2 == to % 2) receive(to, members_[i].accepted);
      }
      if (round + 1 == heal_round)
        for (std::uint32_t i = 0; i < honest; ++i)
          for (const auto b : written_[i]) said_.set(b);
      for (std::uint32_t i = 0; i < honest; ++i)
        for (const auto b : written_[last]) harm[round] += members_[i].accepted[b];
    }
    return std::all_of(members_.begin(), members_.begin() + honest,
                       [&](const lace_member& m) { return (said_ & ~m.accepted).none(); });
  }

private:
  /// Whether these blocks, which contain their past, prove that `who` lies. Honest members write chains.
  bool is_liar(std::uint32_t who, const block_set& blocks) const {
    const lace_block* later = nullptr;
    for (auto b = written_[who].rbegin(); b != written_[who].rend(); ++b) {
      if (!blocks[*b]) continue;
      if ((later && !later->past[*b]) || (rules_.shuns && blocks_[*b].is_lie)) return true;
      later = &blocks_[*b];
    }
    return false;
  }

  liar_set liars_in(const block_set& blocks) const {
    liar_set out;
    for (std::uint32_t i = 0; i < members; ++i) out[i] = is_liar(i, blocks);
    return out;
  }

  std::size_t write(std::uint32_t who, const std::vector<std::size_t>& pointers) {
    const auto index = blocks_.size();
    lace_block b;
    b.creator = who;
    for (const auto p : pointers) {
      b.past |= blocks_[p].past;
      const auto newest = members_[who].newest;
      b.is_lie |= newest && blocks_[*newest].liars[blocks_[p].creator] && !blocks_[*newest].past[p];
    }
    b.past.set(index);
    blocks_.push_back(b);
    written_[who].push_back(index);
    blocks_[index].liars = liars_in(b.past);
    members_[who].newest = index;
    take(who, b.past);
    return index;
  }

  /// The blocks that the next block of `who` points at: the maximal ones of those that it has.
  std::vector<std::size_t> pointers_of(std::uint32_t who) const {
    const auto& m = members_[who];
    auto blocks = m.accepted;
    if (who == accomplice && members_[last].newest) blocks |= blocks_[*members_[last].newest].past;
    std::vector<std::size_t> out;
    block_set covered;
    for (auto b = blocks_.size(); b-- > 0;) {
      if (!blocks[b] || covered[b]) continue;
      const auto creator = blocks_[b].creator;
      const bool knew = rules_.shuns && m.newest && blocks_[*m.newest].liars[creator];
      // What a block of a liar points at is considered next, so evidence against others is not lost with it.
      if (who < honest && (knew || (!rules_.shows_forks && m.liars[creator]))) continue;
      out.push_back(b);
      covered |= blocks_[b].past;
    }
    return out;
  }

  /// The equivocator shows one side of its fork to a member of its half of the network, and goes on with the other.
  void fork(std::uint32_t who) {
    const auto root = write(who, pointers_of(who));
    const auto hidden = write(who, {root});
    members_[who].accepted.reset(hidden);
    write(who, {root});
    receive(who % 2, blocks_[hidden].past);
  }

  void receive(std::uint32_t who, const block_set& blocks) {
    if (who > accomplice) return;
    auto& m = members_[who];
    for (bool again = true; again;) {
      again = false;
      for (std::size_t b = 0; b < blocks_.size(); ++b) {
        if (!blocks[b] || m.accepted[b] || !is_acceptable(m, b)) continue;
        take(who, blocks_[b].past);
        again = true;
      }
    }
    const auto shown = m.newest ? blocks_[*m.newest].liars : liar_set{};
    if (rules_.acknowledges && who < honest && (m.liars & ~shown).any()) write(who, pointers_of(who));
  }

  /// Definition 5.3, for `b` and its past on top of what the member has.
  bool is_acceptable(const lace_member& m, std::size_t b) const {
    if (!rules_.repels) return true;
    const auto creator = blocks_[b].creator;
    auto all = m.accepted | blocks_[b].past;
    const bool is_by_liar = is_liar(creator, all);
    if (!is_by_liar && (m.liars & ~blocks_[b].liars).none()) return true;
    if (rules_.takes_any_evidence) return liars_in(all) != m.liars;
    return is_by_liar && !is_liar(creator, all.reset(b)); // one block more can only prove that its creator lies
  }

  void take(std::uint32_t who, const block_set& blocks) {
    members_[who].accepted |= blocks;
    members_[who].liars = liars_in(members_[who].accepted);
  }

  lace_rules rules_;
  seeded_random random_;
  std::vector<lace_block> blocks_; ///< in the order of their creation
  std::array<std::vector<std::size_t>, members> written_;
  std::array<lace_member, members> members_;
  block_set said_; ///< written by honest members before the network healed
};

} // namespace

lace_outcome run_lace_trials(const lace_rules& rules, std::uint64_t first_seed, std::uint32_t runs) {
  lace_outcome out{0, std::vector<double>(rounds)};
  for (std::uint32_t i = 0; i < runs; ++i) out.agreeing += lace_trial{rules, first_seed + i}.run(out.harm);
  out.agreeing /= runs;
  for (auto& h : out.harm) h /= runs * honest;
  return out;
}

} // namespace hanse::sim
