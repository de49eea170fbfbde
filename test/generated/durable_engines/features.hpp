// The features and faults that a seed of the swarm test draws from.
#pragma once

#include "generated/durable_engines/bank.hpp"

#include <span>

namespace swarm {

/// What one step of a run works with. It has randomness of its own, so leaving out one step does not change the others.
struct step {
  bank& b;
  hanse::seeded_random random;
  std::vector<std::function<void()>>& pending; ///< second halves of steps, such as the restore after a backup

  const std::string& any_account() { return account_names.at(random.below(account_names.size())); }
  const std::string& any_node() { return node_names.at(random.below(node_names.size())); }
};

struct feature {
  const char* name;
  std::uint32_t permille; ///< of the seeds have it
  void (*perform)(step&);
};

std::span<const feature> all_features();

/// What happens to a bank whose operator sets no option, and whose machines never fail.
std::span<const feature> features_of_good_days();

} // namespace swarm
