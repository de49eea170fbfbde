// Runs a plan three times and compares the records. The checkers know the promises, but not how a node keeps them.
#pragma once

#include "generated/access_control/town.hpp"

namespace outsiders {

struct verdict {
  std::map<std::string, std::vector<std::string>> broken; ///< promises, each with what shows that it is broken
  record with_outsider;
};

verdict check_plan(const plan& p);

/// Returns what must have happened in some seed for the checkers to mean anything, but has not.
std::vector<std::string> missing_evidence(const std::map<std::string, std::uint64_t>& evidence, bool is_harmless);

} // namespace outsiders
