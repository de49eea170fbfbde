// Members of a blocklace with three liars among them, under the acceptance rules of Almeida & Shapiro, "The Blocklace"
// (arXiv 2402.08068v4, section 5), or under changed ones. apps/lab/trials/liars.md explains rules and results.
#pragma once

#include <cstdint>
#include <vector>

namespace hanse::sim {

/// The paper's rules, unless a flag says otherwise.
struct lace_rules {
  bool repels = true;              ///< definition 5.3; false: all blocks whose past is here are accepted, as in Hanse
  bool shows_forks = true;         ///< blocks point at both sides of a fork, so that their past proves it
  bool writes_forever = true;      ///< definition 5.1; false: members stop writing when the network has healed
  bool takes_any_evidence = false; ///< clause 1 of definition 5.3 holds for evidence in the past of a block, too
  bool acknowledges = false;       ///< a member that learns of a liar writes a block at once
  bool shuns = false;              ///< a member that knows a liar and points at its new blocks is a liar itself
  bool has_accomplice = false;     ///< somebody acknowledges a fork, and still points at new blocks of its author
};

struct lace_outcome {
  double agreeing = 0;      ///< share of the runs in which all honest members end with what honest members had to say
  std::vector<double> harm; ///< after each round: how many blocks of one equivocator an honest member has accepted
};

/// Lets six honest members and some liars write and exchange blocks, `runs` times. Returns the means.
lace_outcome run_lace_trials(const lace_rules& rules, std::uint64_t first_seed, std::uint32_t runs);

} // namespace hanse::sim
