// The connection pool: when to dial which address, redials with backoff, idle links, and timers.
#include "hanse/transport/pool/pool.hpp"

#include <algorithm>

namespace hanse {

namespace {

// A pooled link carries every message, so it must satisfy the most demanding one.
constexpr transport_preferences any_message{true, true, security_kind::encrypted};

// More doublings would overflow. The configured maximum is far below.
constexpr unsigned doublings_max = 20;

// A node may have several interfaces, and both versions of IP.
constexpr std::size_t nearby_addresses_max = 4;

} // namespace

bool pool::wants_link(const peer_entry& p) const {
  return !stopped_ && p.current == 0 && p.dialling == 0 && !p.waiting && p.grace_until == 0 &&
         (p.permanent || p.is_greeted || !p.queue.empty());
}

// Whether nothing is going on with the peer, so that its entry may be forgotten.
bool pool::idle_entry(const peer_entry& p) const {
  return p.current == 0 && p.dialling == 0 && !p.waiting && !p.permanent && p.queue.empty() && p.grace_until == 0;
}

bool pool::closes_idle(const peer_entry& p) const {
  return p.current != 0 && p.idle_close && !p.permanent && p.tenure != link_tenure::lasting && p.queue.empty();
}

time_ms pool::idle_at(const peer_entry& p) const {
  return p.last_active +
         (p.tenure == link_tenure::brief ? std::min(config_.idle_ms, config_.brief_idle_ms) : config_.idle_ms);
}

void pool::set_tenure(const identity& peer, link_tenure tenure) {
  const auto it = peers_.find(peer);
  if (it == peers_.end()) return;
  it->second.tenure = tenure;
  rearm(*it);
}

void pool::await_dial(const identity& peer, time_ms now) {
  const auto it = peers_.find(peer);
  if (it == peers_.end() || !idle_entry(it->second)) return;
  if (select(peer, it->second, now).candidates.empty()) it->second.redial_at = now + config_.await_dial_ms;
}

void pool::hurry(const identity& peer, time_ms until, time_ms now) {
  const auto it = peers_.find(peer);
  if (it == peers_.end()) return;
  auto& p = it->second;
  p.hurries_until = until;
  p.redial_at = std::min(p.redial_at, now + config_.backoff_min_ms);
  rearm(*it);
}

void pool::set_permanent(const identity& peer, bool permanent, time_ms now, pool_effects& fx) {
  if (stopped_) return;
  std::erase(for_programs_, peer);
  if (!permanent && !peers_.contains(peer)) return;
  auto& entry = *peers_.try_emplace(peer).first;
  entry.second.permanent = permanent;
  entry.second.last_active = now;
  if (wants_link(entry.second)) want_link(entry, now, fx);
  rearm(entry);
}

expected<unit> pool::keep_for_program(const identity& peer, const std::string& address, time_ms now, pool_effects& fx) {
  const auto known = peers_.find(peer);
  const bool is_kept = known != peers_.end() && known->second.permanent;
  if (is_kept && std::ranges::count(for_programs_, peer) == 0) return ok(); // the operator keeps it
  std::vector<weighted_address> given;
  if (!address.empty()) {
    given.push_back({address, 1});
    const auto found = select_addresses(peer, with_detours(given, config_.addresses), address_origin::advertised,
                                        any_message, config_.addresses, failures_, now);
    if (found.candidates.empty() && !found.excluded.empty()) return found.excluded.front().reason;
  }
  const bool is_new = !is_kept || (!given.empty() && known->second.advertised != given);
  if (is_new && program_dials_.take({}, now) != 0)
    return error{errc::rate_limited,
                 "programs may name " + std::to_string(program_links_max) + " new nodes in a minute; try again later"};
  if (!given.empty()) HANSE_CHECK(set_addresses(peer, std::move(given), address_origin::advertised, now, fx));
  set_permanent(peer, true, now, fx);
  for_programs_.push_back(peer);
  if (for_programs_.size() > program_links_max) set_permanent(identity{for_programs_.front()}, false, now, fx);
  return ok();
}

expected<unit> pool::hear_nearby(const identity& peer, const std::string& address, time_ms now, pool_effects& fx) {
  if (stopped_) return errc::cancelled;
  HANSE_TRY(auto at, parse_transport_address(address, config_.addresses.transports));
  if (peers_.size() >= config_.peers_max && !peers_.contains(peer)) return errc::table_full;
  auto& entry = *peers_.try_emplace(peer).first;
  auto& p = entry.second;
  const bool is_new = std::erase_if(p.nearby, [&](const address_candidate& c) { return c.text == address; }) == 0;
  p.nearby.insert(p.nearby.begin(), {address, std::move(at), 1, 0, address_origin::configured});
  p.nearby.resize(std::min(p.nearby.size(), nearby_addresses_max));
  p.last_active = now;
  p.is_greeted = p.current == 0;
  if (is_new) p.redial_at = 0;
  if (is_new && p.dialling != 0) p.round.insert(p.round.begin(), p.nearby.front());
  if (is_new && p.upgrade_at != 0) p.upgrade_at = now;
  if (wants_link(p)) want_link(entry, now, fx);
  rearm(entry);
  return ok();
}

// Selects among all addresses. Of equally good ones, those nearby come first, and then the configured ones.
address_selection pool::select(const identity& id, const peer_entry& p, time_ms now) const {
  const auto judge = [&](const std::vector<weighted_address>& list, address_origin origin) {
    return select_addresses(id, list, origin, any_message, config_.addresses, failures_, now);
  };
  auto out = judge(p.configured, address_origin::configured);
  const auto is_it = [&id](const std::string& detour) { return detour.ends_with(to_string(id)); };
  const bool is_own_relay = std::ranges::any_of(config_.addresses.detours, is_it);
  auto more =
      judge(is_own_relay ? p.advertised : with_detours(p.advertised, config_.addresses), address_origin::advertised);
  if (p.configured.empty() && p.advertised.empty()) out = judge(p.hinted, p.hint_origin);
  for (auto& c : more.candidates) {
    const auto same = [&](const address_candidate& known) { return known.text == c.text; };
    if (std::none_of(out.candidates.begin(), out.candidates.end(), same)) out.candidates.push_back(std::move(c));
  }
  for (auto i = p.nearby.rbegin(); i != p.nearby.rend(); ++i) {
    std::erase_if(out.candidates, [&i](const address_candidate& c) { return c.text == i->text; });
    out.candidates.insert(out.candidates.begin(), *i)->penalty = failures_.penalty(id, i->text, now);
  }
  // A relay is dialled once, by the address that says where it listens.
  std::erase_if(out.candidates, [all = out.candidates](const address_candidate& c) {
    return c.address.form == address_form::relayed &&
           std::ranges::any_of(all, [&c](const auto& other) { return other.text.starts_with(c.text + '/'); });
  });
  std::stable_sort(out.candidates.begin(), out.candidates.end(),
                   [](const auto& a, const auto& b) { return a.penalty < b.penalty; });
  std::move(more.excluded.begin(), more.excluded.end(), std::back_inserter(out.excluded));
  return out;
}

// Starts a round of dials, unless the peer must wait for its redial.
void pool::want_link(peer_ref peer, time_ms now, pool_effects& fx) {
  auto& p = peer.second;
  if (p.redial_at > now) return;
  p.redial_at = 0;
  auto found = select(peer.first, p, now);
  if (found.candidates.empty()) {
    const bool excluded = !found.excluded.empty();
    const auto detail = excluded ? found.excluded[0].text + ": " + to_string(found.excluded[0].reason) : std::string{};
    p.last_error = error{errc::no_address, detail};
    drop_queue(p, p.last_error, fx);
    if (p.permanent) plan_redial(p, now);
    return;
  }
  p.round = std::move(found.candidates);
  dial_next(peer, now, fx);
}

bool pool::dial_slot_free() const {
  return outgoing_ < config_.handshakes_max_each_way && handshakes() < config_.handshakes_max &&
         links_.size() < config_.links_max;
}

void pool::dial_next(peer_ref peer, time_ms now, pool_effects& fx) {
  auto& p = peer.second;
  if (!dial_slot_free()) {
    if (links_.size() >= config_.links_max) make_room(now, fx);
    p.waiting = true;
    waiting_.push_back(peer.first);
    return;
  }
  const address_candidate next = std::move(p.round.front());
  p.round.erase(p.round.begin());
  locate_relay(next, now);
  p.dialling = dial(peer.first, next, fx);
}

link_id pool::dial(const identity& peer, const address_candidate& at, pool_effects& fx) {
  const link_id link = next_link_++;
  links_[link] = {link_role::dialer, stage::handshake, peer, at.text, 0, 0, {}};
  ++outgoing_;
  const bool private_allowed = at.origin == address_origin::configured || config_.addresses.private_ranges;
  fx.dial.push_back({peer, at.address, link, private_allowed});
  return link;
}

void pool::dial_failed(peer_ref peer, const link_entry& entry, const error& why, time_ms now, pool_effects& fx) {
  auto& p = peer.second;
  p.dialling = 0;
  failures_.failed(peer.first, entry.address, why.code, now);
  fx.failed.push_back({peer.first, entry.address, why});
  if (p.current != 0) return;
  p.last_error = with_nat_advice(why, entry.address);
  if (p.round.empty()) {
    p.is_greeted = false;
    fx.exhausted.push_back({peer.first, p.last_error});
    return plan_redial(p, now); // even if no message waits, so that the next one does not dial at once
  }
  if (wants_link(p)) return dial_next(peer, now, fx);
  p.round.clear();
}

// The longest wait before the next redial. The backoff doubles with every round.
time_ms pool::longest_wait(const peer_entry& p) const {
  return std::min(config_.backoff_min_ms << (1 + std::min(p.rounds, doublings_max)), config_.backoff_max_ms);
}

// Adds jitter over the upper half of the wait, so that peers that were cut off together do not return together.
void pool::plan_redial(peer_entry& p, time_ms now) {
  const auto half = std::max<time_ms>(now < p.hurries_until ? config_.backoff_min_ms : longest_wait(p) / 2, 1);
  ++p.rounds;
  p.redial_at = now + std::max(config_.backoff_min_ms, half + random_.below(half + 1));
}

// Dials the peers that have waited for a free handshake.
void pool::serve_waiting(time_ms now, pool_effects& fx) {
  while (!waiting_.empty() && dial_slot_free()) {
    const auto it = peers_.find(waiting_.front());
    waiting_.pop_front();
    if (it == peers_.end() || !std::exchange(it->second.waiting, false)) continue;
    if (wants_link(it->second)) dial_next(*it, now, fx);
    rearm(*it);
  }
}

// All links are taken, so this closes the one that has been idle longest. Its place is free once it is reported closed.
void pool::make_room(time_ms now, pool_effects& fx) {
  peer_map::value_type* idlest = nullptr;
  for (auto& peer : peers_) {
    const auto& p = peer.second;
    if (p.current == 0 || p.permanent || !p.queue.empty() || p.last_active + config_.evict_idle_ms > now) continue;
    if (!idlest || p.last_active < idlest->second.last_active) idlest = &peer;
  }
  if (!idlest) return;
  const error why{errc::table_full, "closed because it was idle and its place was needed"};
  close_link(std::exchange(idlest->second.current, 0), why, true, fx);
  report_down(*idlest, why, fx);
  rearm(*idlest);
}

// The next time at which `on_timer` has something to do for the peer; 0: never.
time_ms pool::due(const peer_entry& p) const {
  time_ms at = UINT64_MAX;
  if (p.sweep_at != 0) at = std::min(at, p.sweep_at);
  if (p.grace_until != 0) at = std::min(at, p.grace_until);
  if (p.upgrade_at != 0) at = std::min(at, p.upgrade_at);
  if (p.redial_at != 0 && wants_link(p)) at = std::min(at, p.redial_at);
  if (closes_idle(p)) at = std::min(at, idle_at(p));
  if (idle_entry(p)) at = std::min(at, p.last_active + config_.forget_ms);
  return at == UINT64_MAX ? 0 : at;
}

void pool::rearm(peer_ref peer) {
  auto& p = peer.second;
  const auto at = due(p);
  if (at == p.timer) return;
  if (p.timer != 0) timers_.erase({p.timer, peer.first});
  p.timer = at;
  if (at != 0) timers_.insert({at, peer.first});
}

void pool::on_timer(peer_ref peer, time_ms now, pool_effects& fx) {
  auto& p = peer.second;
  if (p.sweep_at != 0 && p.sweep_at <= now) sweep(p, now, fx);
  if (p.grace_until != 0 && p.grace_until <= now) {
    report_down(peer, p.last_error, fx);
    for (auto& m : take_queue(p)) m.dials ? enqueue(p, std::move(m), fx) : drop(std::move(m), errc::unreachable, fx);
  }
  if (wants_link(p)) want_link(peer, now, fx);
  if (p.upgrade_at != 0 && p.upgrade_at <= now) upgrade(peer, now, fx);
  if (!closes_idle(p) || idle_at(p) > now) return;
  const error why{errc::link_closed, "idle"};
  close_link(std::exchange(p.current, 0), why, true, fx);
  report_down(peer, why, fx);
}

void pool::tick(time_ms now, pool_effects& fx) {
  while (!timers_.empty() && timers_.begin()->first <= now) {
    const auto it = peers_.find(timers_.begin()->second);
    timers_.erase(timers_.begin());
    if (it == peers_.end()) continue;
    it->second.timer = 0;
    on_timer(*it, now, fx);
    if (idle_entry(it->second) && it->second.last_active + config_.forget_ms <= now)
      peers_.erase(it);
    else
      rearm(*it);
  }
}

time_ms pool::next_timer() const noexcept {
  return timers_.empty() ? UINT64_MAX : timers_.begin()->first;
}

bool pool::is_permanent(const identity& peer) const {
  const auto it = peers_.find(peer);
  return it != peers_.end() && it->second.permanent;
}

bool pool::is_dialling(const identity& peer) const {
  const auto it = peers_.find(peer);
  return it != peers_.end() && it->second.rounds == 0 && (it->second.dialling != 0 || it->second.waiting);
}

bool pool::has_dialled(const identity& peer) const {
  const auto link = link_of(peer);
  const auto it = link ? links_.find(*link) : links_.end();
  return it != links_.end() && it->second.role == link_role::dialer && !it->second.is_relayed;
}

std::optional<link_id> pool::link_of(const identity& peer) const {
  const auto it = peers_.find(peer);
  if (it == peers_.end() || it->second.current == 0) return std::nullopt;
  return it->second.current;
}

std::optional<identity> pool::peer_of(link_id link) const {
  const auto it = links_.find(link);
  if (it == links_.end() || it->second.peer.is_none()) return std::nullopt;
  return it->second.peer;
}

} // namespace hanse
