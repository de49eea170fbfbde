// Tells a service of the node in which domains it works: asks the domains' actor for all domains, then for the members
// of each that this node is in. Not installed.
#pragma once

#include "hanse/actors/base/interfaces.hpp"

#include <algorithm>
#include <set>

namespace hanse::internal {

/// Whether only a value has changed, and nothing about members or the configuration.
inline bool is_about_value(const domain_change& change) {
  const auto* value = std::get_if<value_changed>(&change.what);
  return value != nullptr && std::holds_alternative<std::string>(value->key);
}

/// The least time between two looks at a large domain, because a look costs time for each member.
inline time_ms pause_between_looks_ms(std::size_t members) {
  return std::min<time_ms>(3 * members, 500);
}

/// Calls `take(report, members)` for each domain that the node is a member of, and `gone(domains)` with those of
/// `known()` that the node has left. Both run later in the actor `self`, but not if the node stops.
template <class Self, class Known, class Take, class Gone>
void look_at_member_domains(Self self, const domain_actor& domains, Known known, Take take, Gone gone) {
  compat::request(self, domains, caf::infinite, list_summaries_atom_v)
      .then(
          [self, domains, known, take, gone](const std::vector<domain_report>& all) {
            std::set<identity> left = known();
            for (const auto& r : all) {
              if (r.role != domain_role::member) continue;
              left.erase(r.domain);
              compat::request(self, domains, caf::infinite, list_members_atom_v, r.domain)
                  .then([take, r](const std::vector<domain_member>& members) { take(r, members); },
                        [](const caf::error&) {}); // the node has just left it
            }
            gone(left);
          },
          [](const caf::error&) {}); // the node stops
}

} // namespace hanse::internal
