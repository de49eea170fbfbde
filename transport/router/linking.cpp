// What it means for messages, adverts and monitors that a link comes up or goes away. The pool decides which links to
// open, keep and close.
#include "hanse/protocols/unicast/internal/ordered_session.hpp"
#include "hanse/transport/router/internal/advert_flood.hpp"
#include "hanse/transport/router/internal/steps.hpp"

#include <algorithm>

namespace hanse::internal::linking {

constexpr time_ms first_dial_ms = 20'000; ///< a dial and a handshake have failed by then

static bool is_banned(const router_parts& r, const identity& peer) {
  return r.known.adverts().trust(peer) == trust_banned;
}

/// A stop reads a link's progress only when its time is over. So it must learn the last progress before the link goes.
static void remove_link(router_parts& r, const identity& peer, link_id id) {
  const auto waits_for_peer = [&](message_id message) {
    const auto& request = *r.requests.get(message);
    return request.handed_to == peer && extends_stop(r, request);
  };
  const auto is_for_peer = [&peer](const auto& awaited) { return awaited.second == peer; };
  if (r.stop.has_begun() &&
      (std::ranges::any_of(r.stop.awaited(), is_for_peer) || std::ranges::any_of(r.requests.all(), waits_for_peer)))
    r.stop.extend_for(peer, last_activity_ms(r, peer));
  r.links.remove(peer, id);
}

// --- dials ---

/// Tells the pool the known addresses of `peer`.
static void find_addresses(router_parts& r, const identity& peer, pool_effects& fx) {
  if (auto addresses = r.known.addresses_of(peer); !addresses.empty())
    (void)r.connections.set_addresses(peer, std::move(addresses), r.known.origin_of(peer), r.now(), fx);
}

/// A peer that has just been added may know what waiting messages need.
static void note_kept_link(router_parts& r, const identity& peer) {
  if (!r.links.contains(peer) && r.connections.is_dialling(peer)) r.lookup.expect(peer, first_dial_ms);
  if (r.links.contains(peer) && !r.known.flood().is_greeted(peer)) greet(r, peer);
}

void keep_link(router_parts& r, const identity& peer, const std::string& address) {
  if (is_banned(r, peer)) return;
  with_pool(r, [&](auto& fx) {
    find_addresses(r, peer, fx);
    const bool is_configured =
        r.known.origin_of(peer) == address_origin::configured && !r.known.addresses_of(peer).empty();
    const weighted_address given{address, 1};
    if (!address.empty() && !is_configured &&
        r.connections.set_addresses(peer, {given}, address_origin::configured, r.now(), fx))
      r.known.note_given_address(peer);
    r.connections.set_permanent(peer, true, r.now(), fx);
  });
  hurry_dials(r, peer);
  note_kept_link(r, peer);
}

expected<unit> keep_link_for_program(router_parts& r, const identity& peer, const std::string& address) {
  if (is_banned(r, peer)) return ok(); // its calls say so
  pool_effects fx;
  find_addresses(r, peer, fx);
  const bool is_known = r.known.connected(peer) || !r.known.addresses_of(peer).empty();
  auto kept = r.connections.keep_for_program(peer, is_known ? std::string{} : address, r.now(), fx);
  perform(r, std::move(fx));
  if (kept) note_kept_link(r, peer);
  return kept;
}

/// The usual backoff could let a monitor fire although its node can be dialled again.
void hurry_dials(router_parts& r, const identity& node) {
  if (r.ends_at_loss() && !r.links.contains(node))
    r.connections.hurry(node, r.now() + down_after_ms + router_tend_ms, r.now());
}

/// Passes the messages for nodes without a link to the pool, and the addresses that have changed.
bool dial_for_messages(router_parts& r) {
  auto& batches = r.scope.out.to_links;
  const auto is_linked = [](const link_batch& b) { return static_cast<bool>(b.link); };
  if (r.scope.readdressed.empty() && std::ranges::all_of(batches, is_linked)) return false;
  pool_effects fx;
  for (const auto& node : std::exchange(r.scope.readdressed, {}))
    if (r.connections.knows(node)) find_addresses(r, node, fx);
  for (auto& batch : batches) {
    if (batch.link) continue;
    if (!r.connections.knows(batch.node)) find_addresses(r, batch.node, fx);
    if (r.known.is_distant(batch.node)) { // its domain may have to ask it to dial us
      r.connections.await_dial(batch.node, r.now());
      for (const auto& m : batch.messages) r.scope.out.waiting.emplace(batch.node, m.message.protocol.name);
    }
    for (const auto& m : batch.messages) searching::doubt_host(r, batch.node, m.message);
    for (auto& m : batch.messages) r.connections.send(batch.node, std::move(m), r.now(), fx);
  }
  std::erase_if(batches, std::not_fn(is_linked));
  perform(r, std::move(fx));
  return true;
}

// --- a link comes up ---

static void show_adverts(router_parts& r, std::vector<bytes> wires, const identity& peer, const receiver& link) {
  if (!wires.empty()) r.scope.out.adverts.push_back({std::move(wires), {}, peer, {link}});
}

/// Lets messages use the link. `fx` has those that have waited for it in the pool.
static void use_link(router_parts& r, link_id id, const receiver& link, link_peer far, pool_effects& fx) {
  const auto peer = far.node;
  const auto incarnation_id = far.incarnation.id;
  r.ids.raise(far.id_floor, r.scope.now_us);
  far.id_floor = std::min(far.id_floor, r.ids.last()); // no new id would be above a floor that is too far ahead
  r.links.add(id, link, std::move(far), r.connections.is_handing_over(peer), r.now());
  bool has_restarted = false;
  with_monitors(r, [&](auto& effects) { has_restarted = r.watched.link_up(peer, effects); });
  const auto forgotten = r.requests.link_up(peer, incarnation_id);
  for (const auto message : forgotten)
    if (r.requests.get(message))
      outcomes::give_up(r, message,
                        {errc::in_doubt, "its node was restored, and the replaced machine may have handled it"});
  if (!has_restarted && forgotten.empty() && !r.ends_at_loss()) return;
  // A message that was given up must not leave now.
  const auto has_ended = [&r](const outbound& m) { return m.message.stream && !r.streams.is_under_way(m.message); };
  for (auto& waiting : fx.transmit) std::erase_if(waiting.messages, has_ended);
}

/// Streams have repeated their messages while there was no link, and do so again for the new one. The last copy of each
/// stays, because those are in order.
static void drop_repeats(router_parts& r, const identity& peer) {
  for (auto& batch : r.scope.out.to_links) {
    if (batch.node != peer) continue;
    std::unordered_map<message_id, std::size_t> copies;
    for (const auto& m : batch.messages)
      if (m.message.stream) ++copies[m.message.id];
    std::erase_if(batch.messages, [&](const outbound& m) {
      if (!m.message.stream || --copies[m.message.id] == 0) return false;
      r.requests.duplicate_dropped(m.message.id);
      return true;
    });
    for (auto& m : batch.messages) m.posted_ms = r.now();
  }
}

void link_up(router_parts& r, link_id id, const receiver& link, const link_peer& far) {
  const auto& peer = far.node;
  auto& out = r.scope.out;
  if (is_banned(r, peer)) return out.close.push_back({id, {errc::untrusted, "banned"}, false});
  r.known.consult(peer);
  auto judged = r.copies.judge_link(id, far, r.links.find(peer), r.now());
  show_adverts(r, std::move(judged.adverts), peer, link);
  if (judged.refusal.code != errc::none) return out.close.push_back({id, judged.refusal, false});
  pool_effects fx;
  r.connections.link_up(id, peer, far.life, r.now(), fx, far.marks);
  if (r.connections.link_of(peer) == id) use_link(r, id, link, far, fx);
  // An earlier copy of a node is back, and gets no link. It must still learn what has replaced it and its engines.
  if (std::ranges::any_of(fx.close, [id](const auto& c) { return c.link == id && c.why == errc::already_exists; }))
    show_adverts(r, r.copies.successors_of(peer), peer, link);
  perform(r, std::move(fx));
  if (r.connections.link_of(peer) == id) {
    // The peer stays connected when this link replaces another, but the adverts that waited for that link are lost.
    if (r.known.connected(peer)) r.known.set_connected(peer, true);
    r.known.set_relayed(peer, far.marks.is_relayed);
    const auto* own = r.known.adverts().node(r.self());
    const auto& flood = r.known.flood();
    if (!own || !flood.is_crowded() || flood.is_greeted(peer) || r.connections.is_permanent(peer))
      greet(r, peer);
    else // it may serve only a lookup
      out.adverts.insert(out.adverts.begin(), {{own->wire}, {}, peer, {link}});
    with_monitors(r, [&](auto& effects) { r.watched.tell_of_break(peer, effects); });
  }
  drop_repeats(r, peer);
}

static void peer_up(router_parts& r, const identity& peer) {
  r.known.set_connected(peer, true);
  r.copies.peer_up(r.now());
  if (r.connections.is_permanent(peer)) r.lookup.expect(peer, route_patience_ms); // its adverts are on their way
  with_streams(r, [&](auto& fx) {
    r.streams.destination_reachable(peer, r.now(), fx, true);
    for (const auto& engine : r.known.adverts().engines_of(peer))
      r.streams.destination_reachable(engine, r.now(), fx, true);
  });
  with_monitors(r, [&](auto& fx) { r.watched.peer_up(peer, fx); });
  lost_calls::peer_up(r, peer);
  r.scope.out.peers.push_back({peer, true});
}

/// Sends a peer the adverts of this node and its engines. They go first: no message may overtake that of its source.
void greet(router_parts& r, const identity& peer) {
  const auto* link = r.links.find(peer);
  if (!link) return;
  auto greeting = r.known.flood().greet(peer);
  for (auto& wire : r.departed.last_adverts())
    greeting.insert(greeting.end() - 1, std::move(wire)); // the summary is last
  auto& adverts = r.scope.out.adverts;
  adverts.insert(adverts.begin(), {std::move(greeting), {}, peer, {link->handle}});
  set_tenure(r, *link);
}

// --- a link is used ---

void note_use(router_parts& r, const link_in_use& link, const envelope& e) {
  const auto& protocol = e.protocol.name;
  if (!link.serves_programs && protocol != lookup_protocol().name &&
      (!r.services.of_protocol(protocol) || protocol == actors_protocol().name ||
       protocol == session_protocol().name)) {
    r.links.serve_programs(link.far.node);
    set_tenure(r, link);
  }
  if (r.links.note_use(link.far.node, r.now())) r.connections.active(link.id, r.now());
}

/// The link to a neighbour in an overlay stays. One that only lookups or a domain's own protocols have used is closed
/// soon.
void set_tenure(router_parts& r, const link_in_use& link) {
  const auto& peer = link.far.node;
  const bool is_brief = !link.serves_programs && (!r.known.flood().is_greeted(peer) || r.known.is_distant(peer));
  const auto otherwise = is_brief ? link_tenure::brief : link_tenure::usual;
  r.connections.set_tenure(peer, r.known.is_overlay_neighbour(peer) ? link_tenure::lasting : otherwise);
}

/// Returns false if the message needs a new id, and there is none yet. Streams and bursts never need one: the receiver
/// does not check the ids of the former, and the latter get theirs only while there is a link.
static bool renew_id(router_parts& r, outbound& out, message_id floor) {
  auto& e = out.message;
  if (e.id > floor || e.stream || out.count > 1) return true;
  const auto id = r.ids.next(r.scope.now_us);
  if (!id) return false;
  if (const auto* request = r.requests.renumbered(e.id, *id); request && request->group)
    r.groups.sent(request->group, request->member, *id);
  e.id = *id;
  return true;
}

/// Messages that have waited for a node while it restarted have ids that it now refuses as replayed. They have never
/// left this node, so they get new ones. If the lease of ids is used up, their batch waits for the next one.
void renew_ids(router_parts& r) {
  std::erase_if(r.scope.out.to_links, [&r](link_batch& batch) {
    const auto* link = r.links.find(batch.node);
    if (!link || std::ranges::all_of(batch.messages, [&](outbound& m) { return renew_id(r, m, link->far.id_floor); }))
      return false;
    r.waiting.hold_for_new_ids(std::move(batch));
    return true;
  });
}

void prepare_links(router_parts& r) {
  auto& flood = r.known.flood();
  // A peer whose link has served only lookups so far lacks the adverts that it needs for any other message.
  const auto is_lookup = [](const outbound& m) { return m.message.protocol.name == lookup_protocol().name; };
  if (!flood.has_greeted_all())
    for (const auto& batch : r.scope.out.to_links)
      if (!flood.is_greeted(batch.node) && !std::ranges::all_of(batch.messages, is_lookup)) greet(r, batch.node);
  std::vector<advert_news> partial;
  for (auto& news : r.scope.out.adverts) {
    if (!news.links.empty()) continue;
    for (const auto& [peer, link] : r.links.all()) {
      if (news.to ? peer != news.to : peer == news.except || !flood.is_greeted(peer)) continue;
      if (news.to || news.except == r.self() || flood.hears_all(peer))
        news.links.push_back(link.handle);
      else if (auto wires = flood.without_secrets(news.wires, peer); !wires.empty())
        partial.push_back({std::move(wires), {}, peer, {link.handle}});
    }
  }
  std::ranges::move(partial, std::back_inserter(r.scope.out.adverts));
}

// --- a link goes away ---

void break_link(router_parts& r, const identity& peer, const error& why) {
  if (const auto* link = r.links.find(peer)) r.scope.out.close.push_back({link->id, why, false});
}

void link_closed(router_parts& r, link_id id, const error& why) {
  const auto peer = r.connections.peer_of(id);
  if (peer) lost_calls::link_ends(r, *peer, id);
  if (peer) remove_link(r, *peer, id);
  r.copies.link_closed(id);
  with_pool(r, [&](auto& fx) { r.connections.link_closed(id, why, r.now(), fx); });
  if (!peer) return;
  const bool is_banned_there = why == errc::untrusted && !is_banned(r, *peer);
  if (is_banned_there || why == errc::already_exists) r.known.not_dialled(*peer, why);
}

/// A peer cannot dial a node behind a NAT to deliver its answers. So an empty message makes the pool dial the peer for
/// as long as an answer may come.
static void dial_for_answers(router_parts& r, const identity& peer) {
  const auto until_ms = r.requests.awaited_until(peer);
  if (until_ms <= r.now() || r.links.contains(peer) || r.known.addresses_of(peer).empty()) return;
  const auto ttl_ms = static_cast<std::uint32_t>(std::min<time_ms>(until_ms - r.now(), ttl_max_ms));
  sending::send(r, note_to(r.self(), peer, node_protocol(), {}, ttl_ms));
}

static void peer_down(router_parts& r, const identity& peer) {
  r.known.set_connected(peer, false);
  r.requests.link_down(peer);
  with_monitors(r, [&](auto& fx) { r.watched.peer_down(peer, r.now(), fx); });
  for (const auto& lost : {r.groups.copies_at(peer), r.requests.ending_with_link(peer)})
    for (const auto id : lost)
      outcomes::settle(r, id, failed(0, fault_of({errc::unreachable, "the link to its node broke"})));
  lost_calls::peer_down(r, peer);
  dial_for_answers(r, peer);
  r.scope.out.peers.push_back({peer, false});
}

// --- what the pool decides ---

void perform(router_parts& r, pool_effects&& fx) {
  auto& out = r.scope.out;
  const auto peer_of = [&r](link_id id) { return r.connections.peer_of(id).value_or(identity{}); };
  for (auto& t : fx.transmit) { // first, because these messages have waited longer
    const auto peer = peer_of(t.link);
    out.to_links.push_back({peer, r.links.handle_of(peer), std::move(t.messages)});
  }
  for (auto& c : fx.close) {
    remove_link(r, peer_of(c.link), c.link);
    out.close.push_back(std::move(c));
  }
  for (const auto id : fx.resumed)
    if (const auto link = r.links.handle_of(peer_of(id))) out.resumed.push_back(link);
  for (const auto& p : fx.down) peer_down(r, p.peer); // first, because a peer that has restarted is in both lists
  for (const auto& p : fx.up) peer_up(r, p.peer);
  for (auto& d : fx.dropped) {
    std::vector<outbound> one;
    one.push_back(std::move(d.message));
    outcomes::unsent(r, std::move(one), d.why);
  }
  for (const auto& [peer, why] : fx.exhausted) { // the failure must be known before messages are routed again
    r.known.not_dialled(peer, why);
    r.lookup.unreachable(peer);
    outcomes::unsent(r, r.connections.take_reroutable(peer, r.now()), {errc::link_closed, "not dialled"});
  }
  if (!fx.up.empty() || !fx.exhausted.empty()) {
    r.groups.avoid_undialable();
    sending::send_copies(r);
  }
  std::ranges::move(fx.failed, std::back_inserter(out.not_dialled));
  if (r.copies.is_fenced())
    for (const auto& request : fx.dial) link_closed(r, request.link, r.copies.why_fenced());
  else
    std::ranges::move(fx.dial, std::back_inserter(out.dial));
}

} // namespace hanse::internal::linking
