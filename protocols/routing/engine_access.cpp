#include "hanse/protocols/routing/engine_access.hpp"

#include "hanse/crypto/signatures/signature_collection.hpp"
#include "hanse/protocols/routing/peer_book.hpp"

#include <algorithm>
#include <format>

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

std::string joined(const std::vector<std::string>& parts, std::string_view separator) {
  std::string text;
  for (const auto& part : parts) text.append(text.empty() ? "" : separator).append(part);
  return text;
}

std::string entries_in_words(const caller_set& set, const engine_access::namer& name_of) {
  std::vector<std::string> parts;
  if (set.is_anybody) parts.emplace_back("anybody");
  if (set.committee) parts.emplace_back("its committee");
  if (set.has_added_peers) parts.emplace_back("added peers");
  const auto levels = set.level_max < caller_set{}.level_max ? std::format(" up to level {}", set.level_max) : "";
  for (const auto& domain : set.domains()) {
    if (!set.members) parts.push_back(std::format("members of {}{}", name_of(domain), levels));
    for (const auto& node : set.members.value_or(std::vector<identity>{}))
      parts.push_back(std::format("{} as a member of {}{}", name_of(node), name_of(domain), levels));
  }
  for (const auto& id : set.identities) parts.push_back(name_of(id));
  return parts.empty() ? "its own node" : joined(parts, ", ");
}

} // namespace

caller_set default_rule(const std::optional<caller_set>& chosen, const std::vector<identity>& serves) {
  auto rule = chosen.value_or(caller_set{.has_added_peers = serves.empty()});
  if (!chosen)
    for (const auto& domain : serves) rule.add_domain(domain);
  rule.is_default = true;
  return rule;
}

expected<std::shared_ptr<const engine_access>> engine_access::make(access_rules rules, const identity& host,
                                                                   const composite_table& groups, level_lookup level_of,
                                                                   expulsion_lookup is_expelled, rule_setting setting) {
  engine_access made;
  setting.default_callers.is_default = true;
  made.callers_ = std::move(rules.callers).value_or(setting.default_callers);
  made.handler_callers_ = std::move(rules.handler_callers);
  if (made.callers_.is_default && made.callers_.is_anybody && made.handler_callers_.empty())
    return std::shared_ptr<const engine_access>{};
  made.host_ = host;
  made.engine_ = setting.engine;
  made.level_of_ = std::move(level_of);
  made.is_expelled_ = std::move(is_expelled);
  made.peers_ = setting.peers;
  HANSE_CHECK(expand_groups(made.callers_, groups));
  for (auto& [name, set] : made.handler_callers_) HANSE_CHECK(expand_groups(set, groups));
  auto access = std::make_shared<const engine_access>(std::move(made));
  if (setting.peers && !access->individuals().empty()) setting.peers->follow(access);
  return access;
}

/// The default rule of an engine that has moved lists the added peers of its earlier node.
bool engine_access::has_ended(const caller_set& set, const identity& node) const {
  return (is_expelled_ && is_expelled_(node)) || (set.is_default && peers_ && peers_->is_forgotten(node));
}

engine_access::entry engine_access::entry_for(const caller_set& set, const identity& source,
                                              const identity& node) const {
  const auto is_listed = [&set](const identity& id) { return id && std::ranges::binary_search(set.identities, id); };
  const auto has_member = [&](const identity& domain) {
    return domain && level_of_(domain, node) <= std::min<std::uint8_t>(set.level_max, 254);
  };
  if (set.is_anybody) return entry::anybody;
  if (node == host_) return entry::own_node;
  const bool is_in_committee = set.committee && set.committee->contains(source);
  if ((is_listed(source) || is_listed(node) || is_in_committee) && !has_ended(set, node)) return entry::listed;
  if (set.has_added_peers && node && peers_ && peers_->is_added(node)) return entry::added_peer;
  if (set.members && !std::ranges::contains(*set.members, node)) return entry::none;
  return has_member(set.domain) || std::ranges::any_of(set.more_domains, has_member) ? entry::member : entry::none;
}

bool engine_access::contains(const caller_set& set, const identity& source, const identity& node) const {
  return entry_for(set, source, node) != entry::none;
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

bool engine_access::admits_members_of(const identity& domain) const {
  return inherited_.empty() && !callers_.members && callers_.level_max >= caller_set{}.level_max &&
         std::ranges::count(callers_.domains(), domain) > 0;
}

std::vector<identity> engine_access::individuals() const {
  std::vector<identity> all;
  for (const auto* set : sets()) all.append_range(set->identities);
  return all;
}

std::vector<identity> engine_access::engines_at(const identity& node) const {
  auto engines = individuals();
  std::erase_if(engines, [&](const identity& id) { return !peers_ || peers_->host_of(id) != node; });
  return engines;
}

std::shared_ptr<const engine_access> engine_access::for_child(std::string_view handler, const identity& guest) const {
  auto child = *this;
  child.engine_ = {}; // a grant names the handlers of one engine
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

bool engine_access::is_own_peer(const identity& node) const {
  return node && peers_ && peers_->is_own(node);
}

std::vector<std::string> engine_access::opened_handlers(const identity& source, const identity& node) const {
  const auto has_caller = [&](const caller_set& set) { return contains(set, source, node); };
  if (has_callers() || !std::ranges::all_of(inherited_, has_caller)) return {};
  auto opened = peers_ ? peers_->granted(engine_, source, node) : std::vector<std::string>{};
  for (const auto& [name, set] : handler_callers_)
    if (!set.is_anybody && has_caller(set)) opened.push_back(name); // `anybody` only ends a handler's earlier rule
  return opened;
}

std::string engine_access::why_admitted(const identity& source, const identity& node, const namer& name_of) const {
  switch (entry_for(callers_, source, node)) {
  case entry::anybody:
    return "anybody may call the engine";
  case entry::own_node:
    return "the engine's own node may always call";
  case entry::listed:
    return std::format("the rule lists {}",
                       name_of(std::ranges::binary_search(callers_.identities, source) ? source : node));
  case entry::added_peer:
    return std::format("{} is an added peer", name_of(node));
  case entry::member:
  case entry::none:
    break;
  }
  auto domains = callers_.domains();
  std::erase_if(domains, [&](const identity& domain) { return level_of_(domain, node) > callers_.level_max; });
  return std::format("{} is a member of {}", name_of(node), domains.empty() ? "a domain" : name_of(domains.front()));
}

std::string engine_access::in_words(const namer& name_of) const {
  const auto set_in_words = [this](caller_set set, const namer& named) {
    std::erase_if(set.identities, [&](const identity& id) {
      const auto host = peers_ ? peers_->host_of(id) : identity{};
      return has_ended(set, host ? host : id);
    });
    return entries_in_words(set, named);
  };
  std::vector parts{set_in_words(callers_, name_of) + (has_callers() ? "" : " (default)")};
  for (const auto& set : inherited_) parts.push_back("of these, only " + set_in_words(set, name_of));
  for (const auto& [name, set] : handler_callers_)
    if (!set.is_anybody) parts.push_back(std::format("{}: {}", name, set_in_words(set, name_of)));
  if (peers_ && !has_callers())
    for (const auto& [party, handlers] : peers_->grants_of(engine_))
      parts.push_back(std::format("granted to {}: {}", name_of(party), joined(handlers, ", ")));
  return joined(parts, "; ");
}

engine_advert public_part_of(engine_advert advert) {
  advert.name.clear();
  if (advert.protocols.empty()) return advert; // it has ended, or only calls others
  std::erase_if(advert.protocols, [](const protocol_id& p) { return !p.name.starts_with("hanse."); });
  advert.protocols.insert(advert.protocols.begin(), hidden_protocol());
  return advert;
}

} // namespace hanse
