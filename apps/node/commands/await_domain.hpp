// Lets a command that follows a join wait for the parts of the node, which learn of a new domain a moment later.
#pragma once

#include "hanse/actors/hanse.hpp"
#include "hanse/actors/node_parts.hpp"

#include <algorithm>

namespace hanse::app {

/// Waits until the node knows the members, and its topics and blocks do, too. Returns false at once if it is no member.
inline bool await_domain(const node_parts& parts, const identity& domain) {
  const auto all = parts.domains->summaries();
  const auto is_wanted = [&](const domain_report& r) { return r.domain == domain && r.role == domain_role::member; };
  return all && std::ranges::any_of(*all, is_wanted) && parts.node->domain(to_string(domain));
}

} // namespace hanse::app
