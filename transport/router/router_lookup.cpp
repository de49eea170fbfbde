// How the router uses lookups: which messages wait for one, and which links get the adverts of this node's engines.
#include "hanse/transport/router/internal/advert_flood.hpp"
#include "hanse/transport/router/internal/identity_lookup.hpp"
#include "hanse/transport/router/router.hpp"

#include <algorithm>

namespace hanse {

/// Passes what peers have said to the lookup, and sends its messages. Returns whether anything has happened.
bool router::follow_lookups() {
  auto& flood = directory_.flood();
  const auto changes = directory_.changes();
  if (!flood.to_greet.empty() || !flood.to_meet.empty()) {
    for (const auto& peer : std::exchange(flood.to_greet, {}))
      if (links_.contains(peer) && !flood.is_greeted(peer)) greet(peer);
    for (const auto& peer : std::exchange(flood.to_meet, {})) lookup_->meet(peer, pool_.has_dialled(peer));
  }
  auto posts = lookup_->flush();
  if (last_.wound_down_ms != 0) std::erase_if(posts, [this](const post& p) { return !links_.contains(p.next_hop); });
  for (auto& p : posts) accept(std::move(p));
  return !posts.empty() || directory_.changes() != changes;
}

/// Looks up what a message without a route needs. Returns whether the message should wait for that.
bool router::is_sought(const envelope& e, const error& why, time_ms since_ms) {
  const auto& flood = directory_.flood();
  const auto host = directory_.host_of(e.destination);
  const auto until_ms = internal::search_deadline(e, since_ms);
  if (scope_.now() >= until_ms || e.destination.kind() != identity_kind::individual) return false;
  if (e.protocol.name == unicast_protocol().name) { // streams repeat these; a probe may name any engine
    if (why == errc::no_route) lookup_->doubt({e.destination, e.source});
    return false;
  }
  const auto rounds_until_ms = std::min(until_ms, since_ms + ttl_default_ms);
  if (why == errc::no_route) return lookup_->seek({e.destination, e.source, rounds_until_ms});
  if (why == errc::no_address && host && !directory_.adverts().node(host))
    return lookup_->seek({host, e.source, rounds_until_ms});
  // An engine that has ended may run again. Without a flood, only a link to its node would have told us.
  return why == errc::engine_down && flood.publishes() && host != scope_.self && !flood.is_greeted(host) &&
         lookup_->seek({e.destination, e.source});
}

/// Looks again at the messages that have waited for route_patience_ms. Those that go on waiting keep their order.
void router::resolve_overdue() {
  const auto now = scope_.now();
  if (now < last_.sought_ms + resolve_again_ms) return;
  std::vector<unrouted_message> overdue;
  for (; !unrouted_.empty() && unrouted_.front().since_ms + route_patience_ms <= now; unrouted_.pop_front())
    overdue.push_back(std::move(unrouted_.front()));
  const auto younger = static_cast<std::ptrdiff_t>(unrouted_.size());
  for (auto& held : overdue) resolve_again(std::move(held));
  if (std::ssize(unrouted_) == younger) return;
  const auto is_overdue = [now](const auto& held) { return held.since_ms + route_patience_ms <= now; };
  if (std::stable_partition(unrouted_.begin(), unrouted_.end(), is_overdue) != unrouted_.begin()) last_.sought_ms = now;
}

/// A message waits for a link to `node`. If that takes long, the node may have other addresses, or the engine another
/// node. Domains pass on the adverts of their members themselves.
void router::doubt_host(const identity& node, const envelope& e) {
  if (!directory_.flood().publishes()) return;
  const auto& protocol = e.protocol.name;
  const bool is_call = protocol == actors_protocol().name || e.kind == message_kind::ask;
  if (e.destination == node ? !is_call : directory_.host_of(e.destination) != node) return;
  const auto until_ms = std::min(e.expires_ms(), scope_.now() + ttl_default_ms);
  for (const auto& id : {node, e.destination}) lookup_->doubt({id, e.source, until_ms, node});
}

void router::look_up(const identity& subject) {
  lookup_->doubt({subject, scope_.self});
}

void router::take_lookup(const inbound& in) {
  const auto& m = in.message;
  if (m.source != in.peer) return reject(in, errc::wrong_signer);
  if (m.protocol.major != lookup_protocol().major)
    return reject(in, {errc::unsupported_version, "this node speaks " + to_string(lookup_protocol())});
  if (const auto done = lookup_->receive(in.peer, m.body.view(), pool_.has_dialled(in.peer)); !done)
    reject(in, done.error());
}

/// Sends a peer the adverts of this node and its engines. They go first: no message may overtake that of its source.
void router::greet(const identity& peer) {
  const auto link = links_.find(peer);
  if (link == links_.end()) return;
  auto greeting = directory_.flood().greet(peer);
  for (const auto& engine : departed_) greeting.insert(greeting.end() - 1, engine.last_advert); // the summary is last
  auto& adverts = scope_.out.adverts;
  adverts.insert(adverts.begin(), {std::move(greeting), {}, peer, {link->second.handle}});
  set_tenure(peer, link->second);
}

/// Greets the peers whose links have served only lookups so far, and now get another message.
void router::greet_for_messages() {
  const auto& flood = directory_.flood();
  if (flood.has_greeted_all()) return;
  const auto is_lookup = [](const outbound& m) { return m.message.protocol.name == lookup_protocol().name; };
  for (const auto& batch : scope_.out.to_links)
    if (!flood.is_greeted(batch.node) && !std::ranges::all_of(batch.messages, is_lookup)) greet(batch.node);
}

} // namespace hanse
