// The connection pool: links through relays, and the change to direct ones.
//
// The side that has dialled a relayed link dials a direct one beside it. When that is up, both sides send new messages
// on it, and the relayed link sends what it still has. The direct link holds back what it receives until the relayed
// one has ended, so that no message overtakes another.
#include "hanse/transport/pool/pool.hpp"

#include <algorithm>
#include <cassert>

namespace hanse {

namespace {

constexpr time_ms first_upgrade_ms = 500; // shorter: two nodes that dial each other have not settled on one link yet
constexpr unsigned upgrade_steps_max = 5; // the wait is four times as long after each round, up to 8.5 minutes

} // namespace

// Notes where the relay of an address listens. That counts only while the pool has no other address of the relay.
void pool::locate_relay(const address_candidate& through, time_ms now) {
  auto location = internal::relay_location_of(through.address);
  if (location.empty()) return;
  const auto relay = identity::parse(internal::relay_of(through.address));
  if (!relay || *relay == config_.self || (peers_.size() >= config_.peers_max && !peers_.contains(*relay))) return;
  auto& entry = *peers_.try_emplace(*relay).first;
  entry.second.hinted = {{std::move(location), 1}};
  entry.second.hint_origin = through.origin;
  entry.second.last_active = now;
  rearm(entry);
}

error pool::with_nat_advice(const error& why, const std::string& address) const {
  const auto at = parse_transport_address(address, config_.addresses.transports);
  const bool is_unanswered = why == errc::unreachable || why == errc::timed_out;
  if (!is_unanswered || !at || at->form != address_form::host_port) return why;
  const auto range = classify(*at);
  if (range == address_range::loopback) return {why.code, why.detail + " (an address of this machine)"};
  if (range != address_range::private_use) return why;
  return {why.code, why.detail + "; if it is behind a NAT in another network, it needs a relay"};
}

bool pool::is_handing_over(const identity& peer) const {
  const auto it = peers_.find(peer);
  return it != peers_.end() && it->second.retiring != 0;
}

void pool::plan_upgrade(peer_entry& p, time_ms now) {
  const auto wait = first_upgrade_ms << 2 * std::min(p.upgrades++, upgrade_steps_max);
  p.upgrade_at = now + wait + random_.below(wait / 2);
}

// The transport of upgrades answers within seconds, and a private address may never answer. So only an address at which
// the peer was heard comes before it.
std::vector<address_candidate> pool::direct_candidates(peer_ref peer, time_ms now) const {
  auto all = select(peer.first, peer.second, now).candidates;
  std::erase_if(all, [](const address_candidate& c) { return c.address.form == address_form::relayed; });
  const auto& policy = config_.addresses;
  const auto through = parse_transport_address(links_.at(peer.second.current).address, policy.transports);
  if (policy.upgrade_scheme.empty() || !through) return all;
  const transport_address first{policy.upgrade_scheme, internal::relay_of(*through), 0, address_form::name};
  const auto& nearby = peer.second.nearby;
  const bool is_near = !all.empty() && std::ranges::count(nearby, all.front().text, &address_candidate::text) != 0;
  all.insert(all.begin() + (is_near ? 1 : 0), address_candidate{to_string(first), first});
  return all;
}

void pool::upgrade(peer_ref peer, time_ms now, pool_effects& fx) {
  auto& p = peer.second;
  assert(p.current != 0 && p.upgrading == 0);
  if (p.direct.empty()) p.direct = direct_candidates(peer, now);
  // Half of the dials are kept for peers that have no link at all.
  if (p.direct.empty() || !dial_slot_free() || outgoing_ > config_.handshakes_max_each_way / 2)
    return plan_upgrade(p, now);
  p.upgrade_at = 0;
  p.upgrading = dial(peer.first, p.direct.front(), fx);
  fx.dial.back().takes_over = true;
  p.direct.erase(p.direct.begin());
}

void pool::upgrade_failed(peer_ref peer, const link_entry& entry, const error& why, time_ms now, pool_effects& fx) {
  auto& p = peer.second;
  p.upgrading = 0;
  fx.failed.push_back({peer.first, entry.address, why});
  if (p.direct.empty())
    plan_upgrade(p, now);
  else
    upgrade(peer, now, fx);
}

// Ends what was begun for the link in use, because that link goes away.
void pool::stop_upgrade(peer_entry& p, pool_effects& fx) {
  const error why{errc::link_closed, "the other link to this peer has ended"};
  close_link(std::exchange(p.upgrading, 0), why, false, fx);
  close_link(std::exchange(p.retiring, 0), why, true, fx);
  p.direct.clear();
  p.upgrades = 0;
  p.upgrade_at = 0;
}

void pool::begin_handover(peer_entry& p, pool_effects& fx) {
  stop_upgrade(p, fx);
  p.retiring = p.current;
  links_.at(p.retiring).at = stage::retiring;
  fx.close.push_back({p.retiring, {errc::duplicate_link, std::string{internal::handover_detail}}, true});
}

// If the relayed link has broken, messages may be lost. The direct link ends then, too, so that both nodes know.
void pool::finish_handover(peer_ref peer, const error& why, time_ms now, pool_effects& fx) {
  auto& p = peer.second;
  assert(p.current != 0);
  p.retiring = 0;
  if (why == errc::duplicate_link) return fx.resumed.push_back(p.current);
  const error broken{errc::link_closed, "the relayed link broke during its handover"};
  close_link(p.current, broken, true, fx);
  lost(peer, links_.at(p.current), broken, now, fx);
}

} // namespace hanse
