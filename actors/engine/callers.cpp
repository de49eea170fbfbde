// Tells engines who calls them: the node of a sender, and its name and level in the domains of this node.
#include "hanse/actors/base/node_core.hpp"

#include <algorithm>

namespace hanse {

std::uint8_t node_core::level_of(const identity& domain, const identity& node) const {
  const internal::mutex_lock guard{mutex_};
  const auto known = member_lists_.find(domain);
  if (known == member_lists_.end()) return 255;
  const auto member = known->second.members.find(node);
  return member == known->second.members.end() ? 255 : member->second.first;
}

void node_core::set_members(const identity& domain, member_list members) const {
  const internal::mutex_lock guard{mutex_};
  const auto known = member_lists_.find(domain);
  if (known == member_lists_.end() && members.members.empty()) return; // this node has only heard of the domain
  if (known != member_lists_.end() && known->second.name == members.name && known->second.members == members.members)
    return;
  // A name means the domain that this node is in now, rather than one that it has left.
  for (auto& [other, left] : member_lists_)
    if (left.members.empty() && left.name == members.name) left.name.clear();
  member_lists_.insert_or_assign(domain, std::move(members));
  ++member_changes_;
}

void node_core::rename_member(const identity& domain, const identity& node, std::string_view name) const {
  const internal::mutex_lock guard{mutex_};
  const auto known = member_lists_.find(domain);
  if (known == member_lists_.end()) return;
  const auto member = known->second.members.find(node);
  if (member == known->second.members.end() || member->second.second == name) return;
  member->second.second = name;
  ++member_changes_;
}

std::vector<node_core::place_in_domain> node_core::places_of(const identity& node) const {
  const internal::mutex_lock guard{mutex_};
  std::vector<place_in_domain> places;
  for (const auto& [domain, known] : member_lists_) {
    auto& place = places.emplace_back(place_in_domain{domain, known.name, {}});
    const auto found = known.members.find(node);
    if (found == known.members.end()) continue;
    const auto& name = found->second.second;
    // Each node chooses its own name, so one could pose as another.
    const auto namesakes = std::ranges::count(known.members, name, [](auto& m) -> auto& { return m.second.second; });
    place.member = member_info{node, namesakes > 1 ? name + '#' + to_string(node) : name, found->second.first};
  }
  return places;
}

std::vector<identity> node_core::hosts_of(const identity& publisher) const {
  const internal::mutex_lock guard{mutex_};
  const auto known = hosts_.find(publisher);
  return known == hosts_.end() ? std::vector<identity>{} : known->second;
}

void node_core::set_hosts(const identity& publisher, std::vector<identity> nodes) const {
  const internal::mutex_lock guard{mutex_};
  if (nodes.empty())
    hosts_.erase(publisher);
  else
    hosts_.insert_or_assign(publisher, std::move(nodes));
}

identity node_core::node_of(const identity& sender) const {
  if (local(sender)) return services->self;
  const auto hosts = hosts_of(sender);
  if (hosts.empty()) return sender; // a node publishes in its own name
  return hosts.size() == 1 ? hosts.front() : identity{};
}

std::uint8_t engine_context::level_of(const caller_info& who, const identity& domain) const {
  if (who.node) return core_->level_of(domain, who.node);
  auto level = core_->level_of(domain, who.id);
  for (const auto& node : core_->hosts_of(who.id)) level = std::min(level, core_->level_of(domain, node));
  return level;
}

namespace {

expected<member_info> member_in(const std::vector<node_core::place_in_domain>& places, const std::string& domain) {
  if (places.empty())
    return error{errc::not_found, "this node is in no domain " + domain + "; see `hanse domain status`"};
  if (places.size() > 1)
    return error{errc::bad_value, "several domains are called " + domain + "; name one by its identity"};
  if (!places.front().member)
    return error{errc::permission_denied, "the caller's node is no member of the domain " + domain};
  return *places.front().member;
}

} // namespace

expected<member_info> engine_context::member_of(const caller_info& who, const identity& domain) const {
  auto places = core_->places_of(who.node);
  std::erase_if(places, [&](const auto& place) { return place.domain != domain; });
  return member_in(places, to_short_string(domain));
}

expected<member_info> engine_context::member_of(const caller_info& who, std::string_view domain) const {
  if (const auto id = identity::parse(domain)) return member_of(who, *id);
  auto places = core_->places_of(who.node);
  std::erase_if(places, [&](const auto& place) { return place.domain_name != domain || domain.empty(); });
  return member_in(places, std::string{domain});
}

} // namespace hanse
