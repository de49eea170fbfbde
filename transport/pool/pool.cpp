// The connection pool: messages, queues, and which of two links stays. Dialling and timers are in pool_dialling.cpp,
// and relayed links in pool_relays.cpp.
#include "hanse/transport/pool/pool.hpp"

#include <algorithm>

namespace hanse {

pool::pool(pool_config config, random_source& random)
    : config_(std::move(config)), random_(random), sources_(config_.links_max) {}

expected<unit> pool::set_addresses(const identity& peer, std::vector<weighted_address> addresses, address_origin origin,
                                   time_ms now, pool_effects& fx) {
  if (stopped_) return errc::cancelled;
  auto it = peers_.find(peer);
  if (it == peers_.end()) {
    if (peers_.size() >= config_.peers_max) return errc::table_full;
    it = peers_.try_emplace(peer).first;
    it->second.last_active = now;
  }
  auto& p = it->second;
  auto& known = origin == address_origin::configured ? p.configured : p.advertised;
  if (known != addresses) {
    known = std::move(addresses);
    p.redial_at = 0; // tries the new addresses at once
    if (wants_link(p)) want_link(*it, now, fx);
  }
  rearm(*it);
  return ok();
}

bool pool::knows(const identity& peer) const {
  const auto it = peers_.find(peer);
  if (it == peers_.end()) return false;
  const auto& p = it->second;
  return p.permanent || p.current != 0 || p.grace_until != 0 || !p.configured.empty() || !p.advertised.empty();
}

void pool::send(const identity& peer, outbound message, time_ms now, pool_effects& fx) {
  const auto it = peers_.find(peer);
  if (it == peers_.end() || stopped_)
    return drop(std::move(message), stopped_ ? errc::cancelled : errc::no_address, fx);
  auto& p = it->second;
  if (p.current == 0 && p.grace_until == 0 && !message.dials) return drop(std::move(message), errc::unreachable, fx);
  p.last_active = now;
  if (p.current != 0) return hand_over(p, std::move(message), fx);
  enqueue(p, std::move(message), fx);
  if (wants_link(p)) want_link(*it, now, fx);
  rearm(*it);
}

void pool::hand_over(const peer_entry& p, outbound message, pool_effects& fx) {
  if (fx.transmit.empty() || fx.transmit.back().link != p.current) fx.transmit.push_back({p.current, {}});
  fx.transmit.back().messages.push_back(std::move(message));
}

void pool::enqueue(peer_entry& p, outbound message, pool_effects& fx) {
  const auto cost = queue_cost(message);
  if (p.queue.size() >= config_.queue_messages_max || p.queued_bytes + cost > config_.queue_bytes_max)
    return drop(std::move(message), errc::queue_full, fx);
  const auto expires = message.message.expires_ms();
  if (p.sweep_at == 0 || expires < p.sweep_at) p.sweep_at = expires;
  p.queued_bytes += cost;
  p.queue.push_back(std::move(message));
}

/// Empties the queue and returns its messages.
std::vector<outbound> pool::take_queue(peer_entry& p) {
  p.queued_bytes = 0;
  p.sweep_at = 0;
  return std::exchange(p.queue, {});
}

/// Sends the messages that have waited for the link.
void pool::flush(peer_entry& p, time_ms now, pool_effects& fx) {
  for (auto& m : take_queue(p)) {
    if (m.message.expires_ms() <= now)
      drop(std::move(m), errc::expired, fx);
    else
      hand_over(p, std::move(m), fx);
  }
}

/// Drops the messages that have expired. If the peer could not be reached, their senders are told why.
void pool::sweep(peer_entry& p, time_ms now, pool_effects& fx) {
  const bool failing = p.current == 0 && p.last_error.code != errc::none;
  const error why = failing ? error{errc::unreachable, to_string(p.last_error)} : error{errc::expired};
  for (auto& m : take_queue(p)) {
    if (m.message.expires_ms() <= now)
      drop(std::move(m), why, fx);
    else
      enqueue(p, std::move(m), fx);
  }
}

void pool::drop(outbound message, error why, pool_effects& fx) {
  fx.dropped.push_back({std::move(message), std::move(why)});
}

void pool::drop_queue(peer_entry& p, const error& why, pool_effects& fx) {
  for (auto& m : take_queue(p)) drop(std::move(m), why, fx);
}

/// Removes the queued messages for which `stays` is false.
std::vector<outbound> pool::take_unless(peer_entry& p, const std::function<bool(const outbound&)>& stays) {
  const auto from = std::stable_partition(p.queue.begin(), p.queue.end(), stays);
  std::vector<outbound> taken{std::make_move_iterator(from), std::make_move_iterator(p.queue.end())};
  p.queue.erase(from, p.queue.end());
  for (const auto& m : taken) p.queued_bytes -= queue_cost(m);
  return taken;
}

std::vector<outbound> pool::take_reroutable(const identity& peer, time_ms now) {
  const auto it = peers_.find(peer);
  if (it == peers_.end()) return {};
  auto& p = it->second;
  auto taken = take_unless(p, [](const outbound& m) {
    const auto& wants = m.message.transport;
    return wants.ordered || wants.reliable || wants.security != security_kind::any;
  });
  if (p.queue.empty()) p.sweep_at = 0;
  p.last_active = now;
  rearm(*it);
  return taken;
}

std::vector<outbound> pool::take_for_engine(const identity& peer, const identity& engine) {
  const auto it = peers_.find(peer);
  if (it == peers_.end()) return {};
  return take_unless(it->second,
                     [&](const outbound& m) { return m.message.destination != engine || m.message.stream; });
}

void pool::withdraw(const identity& peer, message_id id) {
  const auto it = peers_.find(peer);
  if (it == peers_.end()) return;
  auto& p = it->second;
  std::erase_if(p.queue, [&](const outbound& m) {
    if (m.message.id == id) p.queued_bytes -= queue_cost(m);
    return m.message.id == id;
  });
}

expected<link_id> pool::accept(time_ms now, pool_effects& fx, const std::string& source) {
  if (stopped_) return errc::cancelled;
  const auto is_busy = [this] {
    return incoming_ >= config_.handshakes_max_each_way || handshakes() >= config_.handshakes_max;
  };
  if (is_busy()) displace_handshake(source, now, fx);
  if (is_busy()) return error{errc::table_full, "handshakes"};
  if (links_.size() >= config_.links_max) {
    make_room(now, fx);
    return error{errc::table_full, "links"};
  }
  if (!sources_.take(source)) return error{errc::table_full, "links from this address"};
  const link_id link = next_link_++;
  auto& entry = links_[link];
  entry.role = link_role::acceptor;
  entry.up_since = now;
  entry.source = source;
  ++incoming_;
  return link;
}

// Makes room for a handshake from `source`. A client that holds silent connections loses them
// to other clients at once, and to clients behind the same address after handshake_patience_ms.
void pool::displace_handshake(const std::string& source, time_ms now, pool_effects& fx) {
  struct share {
    std::size_t count = 0;
    link_id oldest = 0;
  };
  std::map<std::string_view, share> shares; // links_ is in order of age
  for (const auto& [link, entry] : links_) {
    if (entry.role != link_role::acceptor || entry.at != stage::handshake) continue;
    auto& s = shares[entry.source];
    if (s.count++ == 0) s.oldest = link;
  }
  if (shares.empty()) return;
  const auto largest = std::ranges::max_element(shares, {}, [](const auto& s) {
    return std::pair{s.second.count, ~s.second.oldest};
  });
  const auto mine = shares.find(source);
  const auto [count, oldest] = largest->second;
  if ((mine == shares.end() ? 0 : mine->second.count) + 1 < count ||
      links_.at(oldest).up_since + config_.handshake_patience_ms <= now)
    close_link(oldest, {errc::table_full, "others want to connect"}, false, fx);
}

void pool::end_handshake(const link_entry& entry) {
  if (entry.at != stage::handshake) return;
  --(entry.role == link_role::dialer ? outgoing_ : incoming_);
}

void pool::close_link(link_id link, const error& why, bool graceful, pool_effects& fx) {
  const auto it = links_.find(link);
  if (it == links_.end() || it->second.at == stage::closing) return;
  end_handshake(it->second);
  it->second.at = stage::closing;
  fx.close.push_back({link, why, graceful});
}

void pool::link_up(link_id link, const identity& peer, std::uint64_t life, time_ms now, pool_effects& fx,
                   const internal::link_marks& marks) {
  const auto found = links_.find(link);
  if (found == links_.end() || found->second.at != stage::handshake) return;
  auto& entry = found->second;
  auto it = peers_.find(peer);
  if (it == peers_.end() && peers_.size() < config_.peers_max) it = peers_.try_emplace(peer).first;
  const bool expected_one = entry.role == link_role::acceptor || entry.peer == peer;
  if (it == peers_.end() || !expected_one || peer == config_.self) {
    close_link(link, expected_one && it == peers_.end() ? errc::table_full : errc::wrong_peer, false, fx);
    return serve_waiting(now, fx);
  }
  end_handshake(entry);
  entry.at = stage::up;
  entry.peer = peer;
  entry.life = life;
  entry.up_since = now;
  entry.is_relayed = marks.is_relayed;
  auto& p = it->second;
  if (p.dialling == link) p.dialling = 0;
  if (p.upgrading == link) p.upgrading = 0;
  if (entry.role == link_role::dialer) failures_.succeeded(peer, entry.address);
  const auto old = links_.find(p.current);
  if (old != links_.end() && old->second.life != life && p.previous_life == life) {
    // The earlier instance of the peer is back, so two nodes use the same key. The one started last keeps its link.
    close_link(link, {errc::already_exists, "another node runs with the same key; stop one of them"}, false, fx);
  } else if (old != links_.end() && old->second.life == life && old->second.is_relayed && marks.takes_over) {
    begin_handover(p, fx);
    install(*it, link, entry, now, fx);
  } else if (old != links_.end() && !new_link_wins(old->second, entry)) {
    close_link(link, errc::duplicate_link, true, fx);
  } else {
    if (old != links_.end()) replace(*it, entry, fx);
    install(*it, link, entry, now, fx);
    if (marks.takes_over) fx.resumed.push_back(link); // there is no relayed link to wait for
    if (marks.is_relayed && marks.may_hand_over && entry.role == link_role::dialer) plan_upgrade(p, now);
  }
  rearm(*it);
  serve_waiting(now, fx);
}

// Whether the new link replaces the old one. Both sides decide the same, whatever the order in which links come up.
bool pool::new_link_wins(const link_entry& old, const link_entry& fresh) const {
  if (old.life != fresh.life) return true; // the peer restarted: the old link is dead, whoever dialled it
  if (old.role == fresh.role) return true; // a side dials only without a link, so it has lost the old one
  const identity& dialer = fresh.role == link_role::dialer ? config_.self : fresh.peer;
  const identity& acceptor = fresh.role == link_role::dialer ? fresh.peer : config_.self;
  return dialer < acceptor;
}

// Replaces the current link by a better one. Unless the peer restarted, messages on the old one still arrive.
void pool::replace(peer_ref peer, const link_entry& fresh, pool_effects& fx) {
  auto& p = peer.second;
  const auto& old = links_.at(p.current);
  const bool has_restarted = old.life != fresh.life;
  const error why{has_restarted ? errc::link_closed : errc::duplicate_link, has_restarted ? "the peer restarted" : ""};
  const bool is_broken = has_restarted || old.role == fresh.role; // the peer has lost the link and its messages
  if (has_restarted) p.previous_life = old.life;
  stop_upgrade(p, fx);
  close_link(p.current, why, !has_restarted, fx);
  if (is_broken) report_down(peer, why, fx);
}

void pool::install(peer_ref peer, link_id link, link_entry& entry, time_ms now, pool_effects& fx) {
  auto& p = peer.second;
  p.current = link;
  p.idle_close = entry.role == link_role::dialer;
  p.last_active = now;
  p.redial_at = p.grace_until = 0;
  p.waiting = p.is_greeted = false;
  p.round.clear();
  p.last_error = {};
  if (!p.announced) fx.up.push_back({peer.first, {}});
  p.announced = true;
  flush(p, now, fx);
}

void pool::report_down(peer_ref peer, const error& why, pool_effects& fx) {
  auto& p = peer.second;
  p.grace_until = 0;
  stop_upgrade(p, fx);
  if (!std::exchange(p.announced, false)) return;
  fx.down.push_back({peer.first, why});
}

void pool::link_closed(link_id link, const error& why, time_ms now, pool_effects& fx) {
  const auto found = links_.find(link);
  if (found == links_.end()) return;
  const link_entry entry = std::move(found->second);
  end_handshake(entry);
  if (entry.role == link_role::acceptor) sources_.give_back(entry.source);
  links_.erase(found);
  const auto it = peers_.find(entry.peer);
  if (it != peers_.end()) {
    if (it->second.upgrading == link)
      upgrade_failed(*it, entry, why, now, fx);
    else if (entry.at == stage::handshake)
      dial_failed(*it, entry, why, now, fx);
    if (it->second.retiring == link) finish_handover(*it, why, now, fx);
    if (entry.at == stage::up && it->second.current == link) lost(*it, entry, why, now, fx);
    if (it->second.dialling == link) it->second.dialling = 0;
    rearm(*it);
  }
  serve_waiting(now, fx);
}

// The link in use has ended.
void pool::lost(peer_ref peer, const link_entry& entry, const error& why, time_ms now, pool_effects& fx) {
  auto& p = peer.second;
  p.current = 0;
  p.last_error = why;
  stop_upgrade(p, fx);
  if (why == errc::duplicate_link) {
    // The peer already uses a better link, which is about to come up here.
    p.grace_until = now + config_.grace_ms;
    return;
  }
  report_down(peer, why, fx);
  if (entry.is_relayed && entry.role == link_role::dialer) // the next dial begins with another relay
    failures_.failed(peer.first, entry.address, why.code, now);
  // A link that breaks soon after it came up counts as a failed dial. Otherwise, both nodes would reconnect all the
  // time. A link that lasted longer than the longest wait resets the backoff.
  if (now >= entry.up_since + longest_wait(p)) p.rounds = 0;
  if (wants_link(p)) plan_redial(p, now);
}

void pool::disconnect(const identity& peer, const error& why, time_ms now, pool_effects& fx) {
  const auto it = peers_.find(peer);
  if (it == peers_.end()) return;
  auto& p = it->second;
  close_link(p.current, why, false, fx);
  close_link(p.dialling, why, false, fx);
  drop_queue(p, why, fx);
  report_down(*it, why, fx);
  timers_.erase({p.timer, peer});
  peers_.erase(it);
  serve_waiting(now, fx);
}

std::size_t pool::count_waiting(bool (*counts)(const envelope&, std::size_t burst)) const {
  std::size_t count = 0;
  for (const auto& [id, peer] : peers_)
    for (const auto& m : peer.queue) count += counts(m.message, m.count) ? m.count : 0;
  return count;
}

void pool::shutdown(const error& why, pool_effects& fx) {
  stopped_ = true;
  for (auto& [link, entry] : links_) close_link(link, why, entry.at != stage::handshake, fx);
  for (auto& peer : peers_) {
    drop_queue(peer.second, why, fx);
    report_down(peer, why, fx);
  }
  peers_.clear();
  timers_.clear();
  waiting_.clear();
}

void pool::active(link_id link, time_ms now) {
  const auto it = links_.find(link);
  if (it == links_.end() || it->second.at != stage::up) return;
  const auto p = peers_.find(it->second.peer);
  if (p != peers_.end()) p->second.last_active = now; // its timer reads this when it is due
}

} // namespace hanse
