#include "hanse/protocols/routing/engine_access.hpp"

#include "hanse/crypto/signatures/signature_collection.hpp"

#include <algorithm>

// An engine that admits only some callers advertises an empty name, and the protocol `hanse.hidden/1.0` followed by
// those of its protocols that begin with `hanse.`. Its node sends a peer that may call it a second advert with the same
// version, and with the real name and protocols. A receiver keeps that one only from the engine's node, and never
// passes it on. A peer that ignores it can still call the engine by its identity.

namespace hanse {
namespace {

/// Replaces the groups in a set by their members.
expected<unit> expand_groups(caller_set& set, const composite_table& groups) {
  std::vector<identity> individuals;
  for (const auto& id : set.identities) {
    if (!check_nesting(id, groups))
      return error{errc::bad_config, "the caller " + to_string(id) +
                                         " is no group in the node's \"groups\"; for the "
                                         "members of a domain, use \"members_of\""};
    for (const auto& member : signers_for(id, groups)) individuals.push_back(member);
  }
  std::ranges::sort(individuals);
  set.identities = std::move(individuals);
  return ok();
}

} // namespace

expected<std::shared_ptr<const engine_access>> engine_access::make(access_rules rules, const identity& host,
                                                                   const composite_table& groups, level_lookup level_of,
                                                                   expulsion_lookup is_expelled) {
  if (rules == access_rules{}) return std::shared_ptr<const engine_access>{};
  engine_access made;
  made.host_ = host;
  made.has_callers_ = rules.callers.has_value();
  made.callers_ = std::move(rules.callers).value_or(caller_set::anybody());
  made.handler_callers_ = std::move(rules.handler_callers);
  made.level_of_ = std::move(level_of);
  made.is_expelled_ = std::move(is_expelled);
  HANSE_CHECK(expand_groups(made.callers_, groups));
  for (auto& [name, set] : made.handler_callers_) HANSE_CHECK(expand_groups(set, groups));
  return std::make_shared<const engine_access>(std::move(made));
}

bool engine_access::contains(const caller_set& set, const identity& source, const identity& node) const {
  const auto is_listed = [&set](const identity& id) { return id && std::ranges::binary_search(set.identities, id); };
  if (set.is_anybody || node == host_) return true;
  if ((is_listed(source) || is_listed(node)) && !(is_expelled_ && is_expelled_(node))) return true;
  if (set.members && !std::ranges::contains(*set.members, node)) return false;
  return set.domain && level_of_(set.domain, node) <= std::min<std::uint8_t>(set.level_max, 254);
}

std::vector<const caller_set*> engine_access::sets() const {
  std::vector<const caller_set*> all{&callers_};
  for (const auto& set : inherited_) all.push_back(&set);
  for (const auto& [name, set] : handler_callers_) all.push_back(&set);
  return all;
}

bool engine_access::names_domain() const {
  return std::ranges::any_of(sets(), [](const auto* set) { return static_cast<bool>(set->domain); });
}

std::vector<identity> engine_access::individuals() const {
  auto all = listed();
  for (const auto* set : sets())
    if (set != &callers_) all.insert(all.end(), set->identities.begin(), set->identities.end());
  return all;
}

std::shared_ptr<const engine_access> engine_access::for_child(std::string_view handler, const identity& guest) const {
  auto child = *this;
  if (const auto rule = handler_callers_.find(std::string{handler});
      rule != handler_callers_.end() && !rule->second.is_anybody && std::ranges::count(inherited_, rule->second) == 0)
    child.inherited_.push_back(rule->second);
  const auto invite = [&guest](caller_set& set) {
    if (guest) set.identities.insert(std::ranges::lower_bound(set.identities, guest), guest);
  };
  invite(child.callers_);
  std::ranges::for_each(child.inherited_, invite);
  return std::make_shared<const engine_access>(std::move(child));
}

bool engine_access::admits(const identity& source, const identity& node) const {
  const auto has_caller = [&](const caller_set& set) { return contains(set, source, node); };
  return has_caller(callers_) && std::ranges::all_of(inherited_, has_caller);
}

std::vector<std::string_view> engine_access::closed_handlers(const identity& source, const identity& node) const {
  std::vector<std::string_view> closed;
  for (const auto& [name, set] : handler_callers_)
    if (!contains(set, source, node)) closed.emplace_back(name);
  return closed;
}

engine_advert public_part_of(engine_advert advert) {
  advert.name.clear();
  if (advert.protocols.empty()) return advert; // it has ended, or only calls others
  std::erase_if(advert.protocols, [](const protocol_id& p) { return !p.name.starts_with("hanse."); });
  advert.protocols.insert(advert.protocols.begin(), hidden_protocol());
  return advert;
}

} // namespace hanse
