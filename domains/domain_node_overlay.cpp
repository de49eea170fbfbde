// domain_node: runs the overlay of each large multi-hop domain, and lets the membership follow it.
#include "hanse/domains/domain_node.hpp"
#include "hanse/domains/membership/internal/domain_entry.hpp"

#include <algorithm>

namespace hanse {

namespace {

/// Instances may merge, so all of them must agree.
bool is_multi_hop(const domain_config& config) {
  const auto has_tree = [&](const std::string& instance) {
    return stack_of(config, instance).dissemination.id.name == "plumtree";
  };
  return has_tree({}) && std::ranges::all_of(config.instances, [&](const auto& i) { return has_tree(i.name); });
}

void show_advert(domain_overlay& overlay, const identity& node, byte_view wire) {
  if (const auto advert = decode_node_advert(wire); advert && advert->value.node == node)
    overlay.note_advert(advert->value);
}

} // namespace

/// Starts, updates or ends the overlay after the members or the configuration have changed. The caller sends the view.
void domain_node::update_overlay(entry& e, time_ms now, domain_effects& out) {
  const auto* advert = adverts_.find(e.domain);
  if (!config_.follows_overlays || !e.is_active() || !advert || !is_multi_hop(advert->value) ||
      e.membership->member_count() < config_.overlay.members_min)
    return end_overlay(e);
  if (!e.overlay) {
    e.overlay = std::make_unique<domain_overlay>(e.domain, own_, links_, random_, config_.overlay, now);
    e.overlay->set_roster(e.roster);
  }
  if (const auto added = e.overlay->set_members(e.membership->member_ids()); !added.empty())
    for (const auto& m : e.membership->members()) {
      const auto& node = m.view.member;
      if (!std::ranges::binary_search(added, node)) continue;
      const auto linked = node_adverts_.find(node);
      show_advert(*e.overlay, node, linked == node_adverts_.end() ? m.view.value : linked->second);
    }
  flush_overlay(e, now, out);
}

void domain_node::end_overlay(entry& e) {
  if (std::exchange(e.overlay, nullptr)) e.membership->follow_overlay({});
}

/// Returns whether the view has changed.
bool domain_node::flush_overlay(entry& e, time_ms now, domain_effects& out) {
  if (!e.overlay) return false;
  std::vector<peer_message> send;
  const bool has_changed = e.overlay->flush(now, send);
  for (auto& m : send) out.push_back(domain_message{m.to, domain_channel::overlay, std::move(m.body)});
  if (has_changed) e.membership->follow_overlay({e.overlay->neighbours(), e.overlay->distant()});
  return has_changed;
}

expected<unit> domain_node::receive_overlay(const identity& from, byte_view body, time_ms now) {
  HANSE_TRY(const auto message, decode_overlay_message(body));
  auto* e = find_active(std::visit([](const auto& m) { return m.domain; }, message));
  // The sender may know of members before this node does, even of itself. It greets this node again.
  if (!e || !e->overlay || !e->membership->is_member(from)) return ok();
  HANSE_CHECK(e->overlay->receive(from, message, now));
  if (e->role == domain_role::member && e->membership->is_member(self_)) heard(*e, now);
  return ok();
}

void domain_node::note_advert_in_overlays(const identity& node, byte_view advert) {
  for (auto& [domain, e] : entries_)
    if (e->overlay) show_advert(*e->overlay, node, advert);
}

void domain_node::ask_to_dial(const identity& member) {
  for (auto& [domain, e] : entries_)
    if (e->overlay && e->overlay->ask_to_dial(member)) return;
}

expected<unit> domain_node::set_roster(const identity& domain, bytes roster) {
  auto* e = find_entry(domain);
  if (!e) return error{errc::not_found, "this node is not in that domain"};
  if (roster.size() > bulletin_roster_max) return error{errc::too_long, "this node takes part in too many topics"};
  e->roster = std::move(roster);
  if (e->overlay) e->overlay->set_roster(e->roster);
  return ok();
}

} // namespace hanse
