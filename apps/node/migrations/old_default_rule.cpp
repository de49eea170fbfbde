#include "hanse/node/migrations/old_default_rule.hpp"

#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/domains.hpp"
#include "hanse/actors/node_parts.hpp"

namespace hanse::app {
namespace {

/// Returns none if today's default rule admits the same callers.
expected<std::optional<caller_set>> old_default_of(node& n, const engine_record& e) {
  caller_set rule{.has_added_peers = true, .is_default = true};
  HANSE_TRY(const auto parts, n.parts());
  HANSE_TRY(const auto domains, parts.domains->summaries());
  for (const auto& d : domains)
    if (d.role != domain_role::outside && d.auth != auth_mechanism::none) rule.add_domain(d.domain);
  for (const auto& domain : e.serves) rule.add_domain(domain);
  return rule.domain ? std::optional{rule} : std::nullopt;
}

} // namespace

expected<unit> keep_old_default_rules(engine_host& h) {
  for (auto [id, e] : std::map{h.records().all()}) {
    if (!std::exchange(e.has_old_default, false)) continue;
    if (!e.access.callers && e.type != "echo" && e.place != engine_place::gone && !h.node().core()->default_callers) {
      HANSE_TRY(e.access.callers, old_default_of(h.node(), e));
    }
    HANSE_CHECK(h.records().save(e));
  }
  return ok();
}

} // namespace hanse::app
