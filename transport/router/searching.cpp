// Which messages cause a lookup (internal/identity_lookup.hpp), and how the lookup's own messages travel.
#include "hanse/transport/router/internal/advert_flood.hpp"
#include "hanse/transport/router/internal/steps.hpp"

#include <algorithm>

namespace hanse::internal::searching {

/// Looks up what a message without a route needs. Returns whether the message should wait for that.
bool is_sought(router_parts& r, const envelope& e, const error& why, time_ms since_ms) {
  const auto& flood = r.known.flood();
  const auto host = r.known.host_of(e.destination);
  const auto until_ms = search_deadline(e, since_ms);
  if (r.now() >= until_ms || e.destination.kind() != identity_kind::individual) return false;
  if (e.protocol.name == unicast_protocol().name) { // streams repeat these; a probe may name any engine
    if (why == errc::no_route) r.lookup.revalidate({e.destination, e.source});
    return false;
  }
  const auto rounds_until_ms = std::min(until_ms, since_ms + ttl_default_ms);
  const bool is_from_program =
      e.kind == message_kind::ask || (e.kind == message_kind::tell && !e.protocol.name.starts_with("hanse."));
  if (why == errc::no_route) return r.lookup.seek({e.destination, e.source, rounds_until_ms, {}, is_from_program});
  if (why == errc::no_address && host && !r.known.adverts().node(host))
    return r.lookup.seek({host, e.source, rounds_until_ms});
  // An engine that has ended may run again. Without a flood, only a link to its node would have told us.
  return why == errc::engine_down && flood.publishes() && host != r.self() && !flood.is_greeted(host) &&
         r.lookup.seek({e.destination, e.source});
}

/// A message waits for a link to `node`. If that takes long, the node may have other addresses, or the engine another
/// node. Domains pass on the adverts of their members themselves.
void doubt_host(router_parts& r, const identity& node, const envelope& e) {
  if (!r.known.flood().publishes()) return;
  const bool is_call = e.protocol.name == actors_protocol().name || e.kind == message_kind::ask;
  if (e.destination == node ? !is_call : r.known.host_of(e.destination) != node) return;
  const auto until_ms = std::min(e.expires_ms(), r.now() + ttl_default_ms);
  for (const auto& id : {node, e.destination}) r.lookup.revalidate({id, e.source, until_ms, node});
}

void take_lookup(router_parts& r, const inbound& in) {
  const auto& m = in.message;
  if (m.source != in.peer) return receiving::reject(r, in, errc::wrong_signer);
  if (m.protocol.major != lookup_protocol().major)
    return receiving::reject(r, in, {errc::unsupported_version, "this node speaks " + to_string(lookup_protocol())});
  if (const auto done = r.lookup.receive(in.peer, m.body.view(), r.connections.has_dialled(in.peer)); !done)
    receiving::reject(r, in, done.error());
}

/// Passes what peers have said to the lookup, and sends its messages.
bool follow_lookups(router_parts& r) {
  auto& flood = r.known.flood();
  const auto changes = r.known.changes();
  if (!flood.to_greet.empty() || !flood.to_meet.empty()) {
    for (const auto& peer : std::exchange(flood.to_greet, {}))
      if (!flood.is_greeted(peer)) linking::greet(r, peer);
    for (const auto& peer : std::exchange(flood.to_meet, {})) r.lookup.meet(peer, r.connections.has_dialled(peer));
  }
  auto posts = r.lookup.flush();
  if (r.is_stopping()) // a dial would delay the stop
    std::erase_if(posts, [&r](const post& p) { return !r.links.contains(p.next_hop); });
  for (auto& p : posts) sending::send(r, std::move(p));
  return !posts.empty() || r.known.changes() != changes;
}

} // namespace hanse::internal::searching
