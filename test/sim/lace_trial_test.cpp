// The rules of the blocklace paper: what they allow by their own words, and what follows in simulated runs.
#include "protocols/samples.hpp"

#include "hanse/lab/trials/lace_trial.hpp"

#include <bit>
#include <doctest/doctest.h>
#include <set>

namespace lace_trial_test {

using namespace hanse::sim;

namespace {

/// Blocks are bits of a set. A set contains the past of its blocks.
using block_set = std::uint32_t;

/// Definitions 4.2 and 5.3 of the paper, word by word, for a few blocks.
struct tiny_blocklace {
  std::vector<std::pair<char, block_set>> blocks; ///< creator, and past with the block itself

  block_set add(char creator, block_set pointers) {
    block_set past = 1U << blocks.size();
    for (std::size_t i = 0; i < blocks.size(); ++i)
      if (pointers >> i & 1) past |= blocks[i].second;
    blocks.emplace_back(creator, past);
    return 1U << (blocks.size() - 1);
  }
  block_set past_of(block_set block) const { return blocks[static_cast<std::size_t>(std::countr_zero(block))].second; }

  std::set<char> liars(block_set set) const {
    std::set<char> out;
    for (std::size_t i = 0; i < blocks.size(); ++i)
      for (std::size_t j = 0; j < i; ++j)
        if ((set >> i & set >> j & 1) && blocks[i].first == blocks[j].first && !(blocks[i].second >> j & 1))
          out.insert(blocks[i].first);
    return out;
  }

  bool is_closed(block_set set) const {
    for (std::size_t i = 0; i < blocks.size(); ++i)
      if ((set >> i & 1) && (blocks[i].second & ~set)) return false;
    return true;
  }

  bool repels(block_set set) const {
    if (set == 0) return true;
    for (std::size_t i = 0; i < blocks.size(); ++i) {
      const auto& [creator, past] = blocks[i];
      const auto rest = set & ~(1U << i);
      if (rest == set || !is_closed(rest)) continue; // not a maximal block of the set
      const auto all = liars(set), known = liars(past);
      const bool is_evidence = liars(rest) != all;
      for (auto prefix = rest;; prefix = (prefix - 1) & rest) {
        const auto before = liars(prefix);
        const bool is_shown = !all.contains(creator) && std::ranges::includes(known, before);
        if ((prefix | past) == set && is_closed(prefix) && (is_evidence || is_shown) && repels(prefix)) return true;
        if (prefix == 0) break;
      }
    }
    return false;
  }
};

} // namespace

TEST_CASE("by the paper's definition, members that know different liars cannot accept each other's blocks") {
  tiny_blocklace lace;
  const auto a = lace.add('a', lace.add('x', 0) | lace.add('x', 0));
  const auto b = lace.add('b', lace.add('y', 0) | lace.add('y', 0));
  CHECK(lace.repels(lace.past_of(a)));
  CHECK(lace.repels(lace.past_of(b)));
  CHECK_FALSE(lace.repels(lace.past_of(a) | lace.past_of(b)));
}

TEST_CASE("by the paper's definition, a member that acknowledged a liar may point at its new blocks") {
  tiny_blocklace lace;
  auto liar = lace.add('x', 0), friendly = lace.add('a', liar | lace.add('x', 0));
  for (int i = 0; i < 3; ++i) {
    liar = lace.add('x', liar);
    friendly = lace.add('a', friendly | liar);
    CHECK(lace.repels(lace.past_of(friendly) & ~friendly)); // else its creator would be a liar, too
    CHECK(lace.repels(lace.past_of(friendly)));
  }
}

TEST_CASE("honest members agree if any evidence counts, blocks show forks, and silent members acknowledge liars") {
  const auto seed = hanse::test::fresh_seed();
  CAPTURE(seed);
  const auto agreeing = [&](const lace_rules& rules) { return run_lace_trials(rules, seed, 40).agreeing; };
  CHECK(agreeing({}) < 0.9);
  CHECK(agreeing({.takes_any_evidence = true}) == 1);
  CHECK(agreeing({.shows_forks = false, .takes_any_evidence = true}) < 0.1);
  CHECK(agreeing({.writes_forever = false, .takes_any_evidence = true}) < 0.1);
  CHECK(agreeing({.writes_forever = false, .takes_any_evidence = true, .acknowledges = true}) == 1);
}

TEST_CASE("an accomplice brings in blocks of a liar for ever, unless it counts as a liar itself") {
  const auto seed = hanse::test::fresh_seed();
  CAPTURE(seed);
  const auto late = [&](const lace_rules& rules) {
    const auto harm =
        run_lace_trials(rules, seed, 200).harm; // a few runs find the liar late, and would decide a small sample
    return harm.back() - harm[harm.size() / 2];
  };
  CHECK(late({.takes_any_evidence = true, .has_accomplice = true}) > 5);
  CHECK(late({.takes_any_evidence = true, .shuns = true, .has_accomplice = true}) < 0.5);
  CHECK(late({.repels = false}) > 5);
}

} // namespace lace_trial_test
