// The router's links. The pool decides which of them to open, keep and close. This file updates messages, adverts and
// watches when a link comes up or goes away.
#include "hanse/transport/router/router.hpp"

#include "hanse/transport/router/internal/advert_flood.hpp"
#include "hanse/transport/router/internal/identity_lookup.hpp"

#include <algorithm>

namespace hanse {

namespace {

constexpr time_ms first_dial_ms = 20'000; ///< a dial and a handshake have failed by then
constexpr time_ms note_use_ms = 1000; ///< how often the pool hears that a link is in use; rarer: links close too early

} // namespace

expected<link_id> router::accept(const std::string& source) {
  if (copies_.fenced.code != errc::none) return copies_.fenced;
  pool_effects fx;
  auto id = pool_.accept(scope_.now(), fx, source);
  perform(std::move(fx));
  return id;
}

void router::link_up(link_id id, const receiver& link, const link_peer& far) {
  const auto& peer = far.node;
  if (directory_.adverts().trust(peer) == trust_banned)
    return scope_.out.close.push_back({id, {errc::untrusted, "banned"}, false});
  if (refuses_link(id, link, far)) return;
  pool_effects fx;
  pool_.link_up(id, peer, far.life, scope_.now(), fx, far.marks);
  if (pool_.link_of(peer) == id) {
    raise_ids(far.id_floor);
    link_entry entry{link,      id,       far.channel, scope_.now(),   false, std::min(far.id_floor, clock_.last()),
                     far.gauge, far.life, id,          far.incarnation};
    if (const auto old = links_.find(peer); old != links_.end() && pool_.is_handing_over(peer)) {
      entry.channel = old->second.channel; // a proof that is bound to it may be under way
      entry.first_id = old->second.first_id;
      entry.serves_programs = old->second.serves_programs;
    }
    links_[peer] = std::move(entry);
    const bool has_restarted = notice_restart(peer);
    const auto forgotten = requests_.link_up(peer, far.incarnation.id);
    for (const auto message : forgotten)
      if (requests_.find(message))
        give_up(message, {errc::in_doubt, "its node was restored, and the replaced machine may have handled it"});
    if (has_restarted || !forgotten.empty() || directory_.options().replaces_middleman)
      for (auto& waiting : fx.transmit)
        std::erase_if(waiting.messages,
                      [this](const outbound& m) { return m.message.stream && !unicast_.is_under_way(m.message); });
  }
  if (std::ranges::any_of(fx.close, [id](const auto& c) { return c.link == id && c.why == errc::already_exists; }))
    tell_of_successor(peer, link);
  perform(std::move(fx));
  if (pool_.link_of(peer) == id) {
    directory_.set_relayed(peer, far.marks.is_relayed);
    const auto* own = directory_.adverts().node(scope_.self);
    if (const auto& flood = directory_.flood();
        !own || !flood.is_crowded() || flood.is_greeted(peer) || pool_.is_permanent(peer))
      greet(peer);
    else // it may serve only a lookup
      scope_.out.adverts.insert(scope_.out.adverts.begin(), {{own->wire}, {}, peer, {link}});
    tell_of_break(peer);
  }
  drop_repeats(peer);
}

/// Only the link in use counts. One that was replaced may still hear the clock of the peer's last life.
void router::link_measured(link_id id, const link_metrics& metrics, const link_load& load) {
  const auto peer = pool_.peer_of(id);
  if (const auto link = peer ? links_.find(*peer) : links_.end(); link != links_.end() && link->second.id == id)
    directory_.measured(*peer, metrics, load);
}

void router::link_closed(link_id id, const error& why) {
  const auto peer = pool_.peer_of(id);
  forget_link(id);
  copies_.refused_links.erase(id);
  run<pool_effects>([&](auto& fx) { pool_.link_closed(id, why, scope_.now(), fx); });
  const bool is_banned_there = why == errc::untrusted && peer && directory_.adverts().trust(*peer) != trust_banned;
  if (peer && (is_banned_there || why == errc::already_exists)) directory_.not_dialled(*peer, why);
}

void router::keep_link(const identity& peer, const std::string& address) {
  if (directory_.adverts().trust(peer) == trust_banned) return;
  pool_effects fx;
  find_addresses(peer, fx);
  const bool is_configured =
      directory_.origin_of(peer) == address_origin::configured && !directory_.addresses_of(peer).empty();
  if (!address.empty() && !is_configured &&
      pool_.set_addresses(peer, {{address, 1}}, address_origin::configured, scope_.now(), fx))
    directory_.note_given_address(peer);
  pool_.set_permanent(peer, true, scope_.now(), fx);
  perform(std::move(fx));
  hurry_dials(peer);
  note_kept_link(peer);
}

void router::hear_nearby(const identity& peer, const std::string& address) {
  if (peer == scope_.self || directory_.adverts().trust(peer) == trust_banned) return;
  run<pool_effects>([&](auto& fx) { (void)pool_.hear_nearby(peer, address, scope_.now(), fx); }); // it is heard again
}

void router::break_link(const identity& peer, const error& why) {
  if (const auto link = links_.find(peer); link != links_.end())
    scope_.out.close.push_back({link->second.id, why, false});
}

expected<unit> router::keep_link_for_program(const identity& peer, const std::string& address) {
  if (directory_.adverts().trust(peer) == trust_banned) return ok(); // its calls say so
  pool_effects fx;
  find_addresses(peer, fx);
  const bool is_known = directory_.connected(peer) || !directory_.addresses_of(peer).empty();
  auto kept = pool_.keep_for_program(peer, is_known ? std::string{} : address, scope_.now(), fx);
  perform(std::move(fx));
  if (kept) note_kept_link(peer);
  return kept;
}

/// A peer that has just been added may know what waiting messages need.
void router::note_kept_link(const identity& peer) {
  if (!links_.contains(peer) && pool_.is_dialling(peer)) lookup_->expect(peer, first_dial_ms);
  if (links_.contains(peer) && !directory_.flood().is_greeted(peer)) greet(peer);
}

receiver router::link_to(const identity& peer) const {
  const auto i = links_.find(peer);
  return i == links_.end() ? receiver{} : i->second.handle;
}

std::shared_ptr<const internal::path_gauge> router::gauge_of(const identity& peer) const {
  const auto i = links_.find(peer);
  return i == links_.end() ? nullptr : i->second.gauge;
}

/// Returns the path to a node, or to the node of an engine.
internal::path_state router::path_to(const identity& destination) const {
  if (engines_.contains(destination)) return {.bytes_per_s = UINT64_MAX};
  const auto host = directory_.host_of(destination);
  const auto gauge = gauge_of(host ? host : destination);
  return gauge ? gauge->get() : internal::path_state{};
}

/// Gives an overdue request more time if it is patient, and its link is slowly carrying it or its answer.
bool router::waits_for_link(message_id id) {
  auto* r = requests_.find(id);
  if (!r || r->patience_ms == 0 || scope_.now() >= id / 1000 + ttl_max_ms) return false;
  const auto until_ms = path_to(r->handed_to).progress_ms + r->patience_ms;
  if (until_ms <= scope_.now()) return false;
  r->expires_ms = until_ms;
  return true;
}

/// A link that still carries earlier messages is not idle.
void router::keep_busy_links() {
  if (scope_.now() < last_.kept_links_ms + note_use_ms) return;
  last_.kept_links_ms = scope_.now();
  for (auto& [peer, link] : links_)
    if (const auto progress_ms = link.gauge ? link.gauge->get().progress_ms : 0; progress_ms > link.used_ms) {
      link.used_ms = scope_.now();
      pool_.active(link.id, link.used_ms);
    }
}

/// Streams have repeated their messages while there was no link, and do so again for the new one. The last copy of each
/// stays, because those are in order.
void router::drop_repeats(const identity& peer) {
  for (auto& batch : scope_.out.to_links) {
    if (batch.node != peer) continue;
    std::unordered_map<message_id, std::size_t> copies;
    for (const auto& m : batch.messages)
      if (m.message.stream) ++copies[m.message.id];
    std::erase_if(batch.messages, [&](const outbound& m) {
      if (!m.message.stream || --copies[m.message.id] == 0) return false;
      if (auto* r = requests_.find(m.message.id); r && r->copies > 1) --r->copies;
      return true;
    });
    for (auto& m : batch.messages) m.posted_ms = scope_.now();
  }
}

expected<unit> router::set_trust(const identity& id, std::uint8_t trust) {
  HANSE_CHECK(directory_.set_trust(id, trust));
  if (trust == trust_banned)
    run<pool_effects>([&](auto& fx) { pool_.disconnect(id, {errc::untrusted, "banned"}, scope_.now(), fx); });
  return ok();
}

void router::close_links() {
  run<pool_effects>([&](auto& fx) { pool_.shutdown({errc::cancelled, "the node stops"}, fx); });
}

/// Tells the pool that the link is in use.
void router::note_use(const identity& peer, link_entry& link, const envelope& e) {
  if (!link.serves_programs && e.protocol.name != lookup_protocol().name &&
      (!services_.of_protocol(e.protocol.name) || e.protocol.name == actors_protocol().name)) {
    link.serves_programs = true;
    set_tenure(peer, link);
  }
  if (scope_.now() < link.used_ms + note_use_ms) return;
  link.used_ms = scope_.now();
  pool_.active(link.id, link.used_ms);
}

/// The link to a neighbour in an overlay stays. One that only lookups or a domain's own protocols have used is closed
/// soon.
void router::set_tenure(const identity& peer, const link_entry& link) {
  const bool is_brief = !link.serves_programs && (!directory_.flood().is_greeted(peer) || directory_.is_distant(peer));
  const auto otherwise = is_brief ? link_tenure::brief : link_tenure::usual;
  pool_.set_tenure(peer, directory_.is_overlay_neighbour(peer) ? link_tenure::lasting : otherwise);
}

/// Stops sending messages to this link.
void router::forget_link(link_id id) {
  const auto peer = pool_.peer_of(id);
  const auto i = peer ? links_.find(*peer) : links_.end();
  if (i != links_.end() && i->second.id == id) links_.erase(i);
}

void router::peer_up(const identity& peer) {
  directory_.set_connected(peer, true);
  note_hearing();
  if (pool_.is_permanent(peer)) lookup_->expect(peer, route_patience_ms); // its adverts are on their way
  watches_.found(peer);
  run<unicast_effects>([&](auto& fx) {
    unicast_.destination_reachable(peer, scope_.now(), fx, true);
    for (const auto& engine : directory_.adverts().engines_of(peer))
      unicast_.destination_reachable(engine, scope_.now(), fx, true);
  });
  // The peer may have restarted and forgotten that we watch its engines.
  for (const auto& engine : watches_.watched_at(peer)) tell_monitor(peer, {engine});
  scope_.out.peers.push_back({peer, true});
}

void router::peer_down(const identity& peer) {
  directory_.set_connected(peer, false);
  requests_.link_down(peer);
  watches_.lost(peer, scope_.now());
  const auto watched = watches_.watched_at(peer);
  for (const auto& engine : watched)
    if (const auto* advert = directory_.adverts().engine(engine)) watches_.note_version(engine, advert->value.version);
  // The pool closes idle links. Where we watch engines, we need a link, so that we notice when the node is gone.
  if (!watched.empty()) {
    tell_monitor(peer, {watched.front()});
    hurry_dials(peer);
  }
  for (const auto& lost : {groups_.copies_at(peer), requests_.ending_with_link(peer)})
    for (const auto id : lost) settle(id, failed(0, fault_of({errc::unreachable, "the link to its node broke"})));
  dial_for_answers(peer);
  scope_.out.peers.push_back({peer, false});
}

/// A peer cannot dial a node behind a NAT to deliver its answers. So an empty message makes the pool dial the peer for
/// as long as an answer may come.
void router::dial_for_answers(const identity& peer) {
  const auto until_ms = requests_.awaited_until(peer);
  if (until_ms <= scope_.now() || links_.contains(peer) || directory_.addresses_of(peer).empty()) return;
  const auto ttl_ms = static_cast<std::uint32_t>(std::min<time_ms>(until_ms - scope_.now(), ttl_max_ms));
  accept(note_to(scope_.self, peer, node_protocol(), {}, ttl_ms));
}

/// Tells the pool the known addresses of `peer`.
void router::find_addresses(const identity& peer, pool_effects& fx) {
  if (auto addresses = directory_.addresses_of(peer); !addresses.empty())
    (void)pool_.set_addresses(peer, std::move(addresses), directory_.origin_of(peer), scope_.now(), fx);
}

/// Passes the messages for nodes without a link to the pool. Returns false if there were none, and no new addresses.
bool router::dial_for_messages() {
  auto& batches = scope_.out.to_links;
  const auto is_linked = [](const link_batch& b) { return static_cast<bool>(b.link); };
  if (scope_.readdressed.empty() && std::ranges::all_of(batches, is_linked)) return false;
  pool_effects fx;
  for (const auto& node : std::exchange(scope_.readdressed, {}))
    if (pool_.knows(node)) find_addresses(node, fx);
  for (auto& batch : batches) {
    if (batch.link) continue;
    if (!pool_.knows(batch.node)) find_addresses(batch.node, fx);
    if (directory_.is_distant(batch.node)) {
      pool_.await_dial(batch.node, scope_.now());
      for (const auto& m : batch.messages) scope_.out.waiting.emplace(batch.node, m.message.protocol.name);
    }
    for (const auto& m : batch.messages) doubt_host(batch.node, m.message);
    for (auto& m : batch.messages) pool_.send(batch.node, std::move(m), scope_.now(), fx);
  }
  std::erase_if(batches, std::not_fn(is_linked));
  perform(std::move(fx));
  return true;
}

/// Messages that have waited for a node while it restarted have ids that it now refuses as replayed. They have never
/// left this node, so they get new ones. If the lease of ids is used up, their batch waits for the next one.
void router::renew_ids() {
  std::erase_if(scope_.out.to_links, [this](link_batch& batch) {
    const auto link = links_.find(batch.node);
    if (link == links_.end()) return false;
    if (std::ranges::all_of(batch.messages, [&](outbound& m) { return renew_id(m, link->second.id_floor); }))
      return false;
    without_new_ids_.push_back(std::move(batch));
    return true;
  });
}

/// Returns false if the message needs a new id, and there is none yet. Streams and bursts never need one: the receiver
/// does not check the ids of the former, and the latter get theirs only while there is a link.
bool router::renew_id(outbound& out, message_id floor) {
  auto& e = out.message;
  if (e.id > floor || e.stream || out.count > 1) return true;
  const auto id = clock_.next(scope_.now_us);
  if (!id) return false;
  if (auto r = requests_.take(e.id)) {
    if (r->group) groups_.sent(r->group, r->member, *id);
    requests_.add(*id, *std::move(r));
  }
  e.id = *id;
  return true;
}

/// Fills in the links on which adverts are sent.
void router::address_adverts() {
  for (auto& news : scope_.out.adverts)
    if (news.links.empty())
      for (const auto& [peer, link] : links_)
        if (news.to ? peer == news.to : peer != news.except && directory_.flood().is_greeted(peer))
          news.links.push_back(link.handle);
}

void router::perform(pool_effects&& fx) {
  auto& out = scope_.out;
  for (auto& t : fx.transmit) { // first, because these messages have waited longer
    const auto peer = pool_.peer_of(t.link).value_or(identity{});
    out.to_links.push_back({peer, link_to(peer), std::move(t.messages)});
  }
  for (auto& c : fx.close) {
    forget_link(c.link);
    out.close.push_back(std::move(c));
  }
  for (const auto id : fx.resumed)
    if (const auto link = link_to(pool_.peer_of(id).value_or(identity{}))) out.resumed.push_back(link);
  for (const auto& p : fx.down) peer_down(p.peer);
  for (const auto& p : fx.up) peer_up(p.peer);
  for (auto& d : fx.dropped) {
    std::vector<outbound> one;
    one.push_back(std::move(d.message));
    unsent(std::move(one), d.why);
  }
  for (const auto& [peer, why] : fx.exhausted) { // the failure must be known before messages are routed again
    directory_.not_dialled(peer, why);
    lookup_->unreachable(peer);
    unsent(pool_.take_reroutable(peer, scope_.now()), {errc::link_closed, "not dialled"});
  }
  std::ranges::move(fx.failed, std::back_inserter(out.not_dialled));
  if (copies_.fenced.code == errc::none)
    std::ranges::move(fx.dial, std::back_inserter(out.dial));
  else
    for (const auto& request : fx.dial) link_closed(request.link, copies_.fenced);
}

} // namespace hanse
