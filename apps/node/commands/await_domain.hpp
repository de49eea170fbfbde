// Lets a command that follows a join wait for the parts of the node, which learn of a new domain a moment later.
#pragma once

#include "hanse/actors/hanse.hpp"
#include "hanse/actors/node_parts.hpp"
#include "hanse/control/tasks/fiber_loop.hpp"

#include <algorithm>

namespace hanse::app {

/// Waits until the node knows the members, and its topics and blocks do, too. Returns false at once if it is no member.
inline bool await_domain(const node_parts& parts, const identity& domain) {
  const auto all = parts.domains->summaries();
  const auto is_wanted = [&](const domain_report& r) { return r.domain == domain && r.role == domain_role::member; };
  if (!all || std::ranges::none_of(*all, is_wanted)) return false;
  bool is_known = false;
  return run_blocking([&] { is_known = parts.node->domain(to_string(domain)).has_value(); }) && is_known;
}

} // namespace hanse::app
