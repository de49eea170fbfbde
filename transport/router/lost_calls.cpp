// Ends the unreliable calls whose link has broken, as soon as their answers can no longer be expected.
//
// The break alone says little: a handler that is still working answers over the next link. So the node dials again.
//
//   the peer                          the call
//   cannot be dialled for a while     ends, unless a carrier can bring its answer
//   has restarted                     ends
//   is back, and still has the call   goes on waiting
//   is back, and does not have it     ends, because the call or its answer was lost with the link
//
// The node asks to tell the last two apart. A foreign peer cannot be asked, so a call to it waits for its timeout. A
// durable engine stores the calls that it has skipped, postponed or promised to answer, and answers them after a
// restart. Its node does not know which calls these are. So a call to it ends only by the last row, and only if there
// was no restart.
//
// A clean stop must not cost a busy service the calls that are just on their way. So a node that stops tells its
// peers which of their requests it has read last. Their later copies are unhandled, and go to other members.
#include "hanse/protocols/wire/internal/wire_fields.hpp"
#include "hanse/transport/router/internal/steps.hpp"
#include "hanse/transport/router/release.hpp"

namespace hanse::internal::lost_calls {

/// How long a call outlives its link while the dials fail. Smaller: a short outage ends calls whose answers would have
/// come. Larger: the callers of a node that has crashed wait longer.
constexpr time_ms lost_link_grace_ms = 5000;

constexpr std::size_t inquired_calls_max = 1024; ///< in one message

/// The node's own protocols have their own timeouts and repetitions.
bool is_plain_call(const post& p) {
  const auto& e = p.message;
  if (e.kind != message_kind::ask || p.reliable) return false;
  if (p.group || !e.protocol.name.starts_with("hanse.")) return true;
  if (e.protocol.name != actors_protocol().name) return false;
  const auto call = read_call(e.body.view());
  return call && call->header.kind == call_kind::call;
}

/// A group learns that its member was not reached. `in_doubt` would count as a missed call, and pause the member.
static void end_call(router_parts& r, message_id id, const std::string& why) {
  const auto* request = r.requests.get(id);
  if (!request) return;
  const auto detail = "the call or its answer was lost with its link, and " + why;
  const auto failure =
      request->group ? error{errc::unreachable, detail} : error{errc::in_doubt, detail + "; it may have been handled"};
  outcomes::settle(r, id, failed(0, fault_of(failure)));
}

static bool is_for_durable_engine(const router_parts& r, const pending_request& request) {
  return !request.group && is_durable(r.known.adverts(), request.destination);
}

static void send_ids(router_parts& r, const identity& peer, std::string_view word, std::span<const message_id> ids) {
  while (!ids.empty()) {
    const auto some = ids.first(std::min(ids.size(), inquired_calls_max));
    ids = ids.subspan(some.size());
    auto p =
        note_to(r.self(), peer, node_protocol(), shared_bytes{encode_array(word, list_of(some, inquired_calls_max))});
    p.next_hop = peer;
    p.dials = false; // the next link begins with a new inquiry
    sending::send(r, std::move(p));
  }
}

static bool reads_notes(const router_parts& r, const identity& peer) {
  const auto* advert = r.known.adverts().node(peer);
  return advert && has_supported_release(advert->value);
}

void peer_down(router_parts& r, const identity& peer) {
  if (r.requests.mark_link_lost(peer, r.now()) && !r.links.contains(peer))
    r.connections.hurry(peer, r.now() + lost_link_grace_ms + router_tend_ms, r.now());
}

/// Only an earlier incarnation of the peer can have accepted an id up to its floor.
static bool has_restarted_since(const router_parts& r, const identity& peer, message_id call) {
  const auto* link = r.links.find(peer);
  return link && call <= link->far.id_floor;
}

/// A peer that has restarted is asked, too. Its last answers may still wait here for a commit, and the result of the
/// inquiry waits behind them.
void peer_up(router_parts& r, const identity& peer) {
  if (!r.links.contains(peer)) return;
  std::vector<message_id> inquired;
  for (const auto id : r.requests.take_link_lost(peer)) {
    const auto* request = r.requests.get(id);
    const bool has_restarted = has_restarted_since(r, peer, id);
    if (!request || (has_restarted && is_for_durable_engine(r, *request))) continue;
    if (reads_notes(r, peer))
      inquired.push_back(id);
    else if (has_restarted)
      end_call(r, id, "its node has restarted");
  }
  send_ids(r, peer, "awaited", inquired);
}

static bool has_carrier_for_answer(router_parts& r, message_id id, const pending_request& request) {
  envelope awaited;
  awaited.transport = request.transport;
  awaited.sent_ms = r.now();
  awaited.ttl_ms = static_cast<std::uint32_t>(std::max(request.expires_ms, r.now() + 1) - r.now());
  if (r.known.has_slow_way(request.handed_to, awaited)) return true;
  const auto decided = r.known.decide({request.handed_to, {}, awaited.transport, id, 0, awaited.ttl_ms});
  return decided && !decided->by.carrier.empty();
}

/// A peer without an address is not dialled, and dials this node when it has the answer.
void end_unreachable(router_parts& r) {
  for (const auto id : r.requests.without_link_since(r.now() - lost_link_grace_ms)) {
    const auto* request = r.requests.get(id);
    if (request && r.known.undialable(request->handed_to) && !r.known.addresses_of(request->handed_to).empty() &&
        !is_for_durable_engine(r, *request) && !has_carrier_for_answer(r, id, *request))
      end_call(r, id, "its node cannot be reached");
  }
}

void announce_stop(router_parts& r) {
  const auto* own = r.known.adverts().node(r.self());
  if (!own) return;
  for (const auto& [peer, link] : r.links.all())
    if (const auto newest = r.owed.newest_of(peer, r.now()); newest && reads_notes(r, peer))
      send_ids(r, peer, "stopped", std::array{*newest, own->value.version});
}

/// A note may come late, or again. If the peer has restarted meanwhile, it may have read later copies. Each start has a
/// newer advert.
static bool is_of_present_life(const router_parts& r, const identity& peer, std::uint64_t advert_version) {
  const auto* advert = r.known.adverts().node(peer);
  return advert && advert->value.version <= advert_version;
}

static void pass_on_unread(router_parts& r, const identity& peer, message_id newest_read) {
  for (const auto id : r.requests.all()) {
    const auto* request = r.requests.get(id);
    if (!request || id <= newest_read || !request->group || !request->is_plain_call || request->handed_to != peer ||
        !request->may_be_handled || !request->incarnation)
      continue;
    auto refusal = failed(0, fault_of({errc::unreachable, "its node has stopped before the call arrived"}));
    refusal.from = peer;
    outcomes::settle(r, id, std::move(refusal));
  }
}

/// Calls have gone on leaving on the link since the peer's note.
void link_ends(router_parts& r, const identity& peer, link_id id) {
  if (const auto* link = r.links.find(peer); link && link->id == id && link->newest_read_at_stop)
    pass_on_unread(r, peer, *link->newest_read_at_stop);
}

bool is_stop_note(const envelope& m) {
  if (m.kind != message_kind::tell || m.protocol.name != node_protocol().name) return false;
  msgpack_reader body{m.body.view()};
  body.array_exactly(2);
  return body.text(8) == "stopped";
}

/// The answers that have waited for the new link have left before the result of the inquiry, so they arrive first.
bool take_note(router_parts& r, const inbound& in) {
  const auto& m = in.message;
  if (m.kind != message_kind::tell || m.source != in.peer) return false;
  msgpack_reader body{m.body.view()};
  body.array_exactly(2);
  const auto word = body.text(8);
  std::vector<message_id> ids;
  read_values(body, list_of(ids, inquired_calls_max));
  if (!body.finish()) return false;
  if (word == "stopped" && ids.size() == 2) {
    if (!is_of_present_life(r, in.peer, ids.back())) return true;
    if (r.links.contains(in.peer)) r.links.note_stop(in.peer, ids.front());
    pass_on_unread(r, in.peer, ids.front());
    return true;
  }
  if (word == "awaited") {
    std::erase_if(ids, [&](message_id id) { return r.owed.may_owe(in.peer, id, r.now()); });
    send_ids(r, in.peer, "lost", ids);
    return true;
  }
  if (word != "lost") return false;
  for (const auto id : ids)
    if (const auto* request = r.requests.get(id);
        request && request->is_plain_call && request->may_be_handled && request->handed_to == in.peer)
      end_call(r, id,
               has_restarted_since(r, in.peer, id) ? "its node has restarted" : "its node does not have it any more");
  return true;
}

} // namespace hanse::internal::lost_calls
