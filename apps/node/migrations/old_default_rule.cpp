#include "hanse/node/migrations/old_default_rule.hpp"

#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/domains.hpp"
#include "hanse/actors/node_parts.hpp"

namespace hanse::app {

expected<unit> keep_old_default_rule(node& n, engine_record& e) {
  if (e.access.callers || e.type == "echo" || n.core()->default_callers) return ok();
  caller_set rule{.has_added_peers = true, .is_default = true};
  HANSE_TRY(const auto parts, n.parts());
  HANSE_TRY(const auto domains, parts.domains->summaries());
  for (const auto& d : domains)
    if (d.role != domain_role::outside && d.auth != auth_mechanism::none) rule.add_domain(d.domain);
  for (const auto& domain : e.serves) rule.add_domain(domain);
  if (rule.domain) e.access.callers = rule; // otherwise, today's default rule admits the same callers
  return ok();
}

expected<unit> keep_old_default_rules(engine_host& h) {
  for (auto [id, e] : std::map{h.records().all()}) {
    if (!std::exchange(e.has_old_default, false)) continue;
    if (e.place != engine_place::gone) HANSE_CHECK(keep_old_default_rule(h.node(), e));
    HANSE_CHECK(h.records().save(e));
  }
  return ok();
}

} // namespace hanse::app
