// Finds the rules of a node that list another node, for `hanse domain expel` and `hanse node doctor`.
#pragma once

#include "hanse/actors/node_parts.hpp"
#include "hanse/node/config/node_config.hpp"

#include <set>

namespace hanse::app {

/// Returns the rules that list one of `nodes`, or an engine there, under "identities". Each is in words, such as "the
/// rule of payroll", and comes with that node.
expected<std::set<std::pair<identity, std::string>>> rules_that_list(const node_parts& n, const node_config& config,
                                                                     const std::set<identity>& nodes);

} // namespace hanse::app
