// The part of session_table.hpp that chooses the route of a session's chunks: the direct link while there is one, and
// otherwise a node that forwards them. Each side chooses for its own chunks, so the two need not agree.
//
// Invariants:
// - Each route keeps the order, and a new route begins with the first unconfirmed chunk. So a receiver only ever skips
//   chunks that it has, or that the new route brings again.
// - A side that loses a route sends a chunk on the one that remains. If the peer has ended the session, it refuses that
//   chunk. So a session never lives on at one side alone.
#include "hanse/actors/engine/sessions/session_factory.hpp"
#include "hanse/transport/router/router.hpp"

namespace hanse::internal {
namespace {

/// Returns a session that can forward the chunks of `s` without depending on `s`. Null if there is none.
std::shared_ptr<session> forwarder_for(const session& s) {
  for (const auto& via : s.route.forwarders) {
    const session* hop = via.get();
    while (hop && hop != &s) hop = hop->route.via.get();
    if (!hop) return via;
  }
  return nullptr;
}

} // namespace

bool session_table::has_link(const session& s) const {
  return static_cast<bool>(router_->link_to(s.peer));
}

/// A node that was suspended has not noticed its absence, so a new link is a reason to ping.
void session_table::link_changed(const identity& peer) {
  const auto s = find(peer);
  if (!s) return;
  choose_route(s);
  if (has_link(*s)) s->ping();
}

/// Takes what a chunk of the peer shows: that `via` forwards between the two, and with the first one, what the peer
/// can.
void session_table::note_chunk(const session_ptr& s, const session_ptr& via, bool has_data, compat::host_type* host) {
  auto& route = s->route;
  const bool is_new_route = via && std::ranges::find(route.forwarders, via) == route.forwarders.end();
  if (is_new_route) route.forwarders.push_back(via);
  if (via && has_data && route.can_change) send_chunk(s->peer, via, shared_bytes{encode(s->receipt())});
  const bool is_first = !s->has_greeted && s->has_heard_peer();
  if (is_first && route.via && !route.can_change) s->confirm_bytes(UINT64_MAX); // no receipts will come
  if (is_first || is_new_route) choose_route(s);
  if (is_first) s->stop_waiting_for_hello(host);
}

void session_table::choose_route(const session_ptr& s) {
  auto& route = s->route;
  if (!route.can_change) return;
  const bool is_linked = has_link(*s);
  auto best = is_linked ? nullptr : forwarder_for(*s);
  if (is_linked || best) {
    route.link_due_ms = 0;
  } else if (route.via) { // the router's watch would not report a peer whose advert it lacks
    route.link_due_ms = resources->services->now_ms() + down_after_ms;
    resources->services->tick_later(service_, down_after_ms);
  }
  if (best != route.via) take_route(s, std::move(best));
}

void session_table::take_route(const session_ptr& s, session_ptr via) {
  if (!s->route.via) std::erase_if(under_way_, [&s](const auto& sent) { return sent.second.lock() == s; });
  s->is_forwarded = via != nullptr;
  s->route.via = std::move(via);
  s->send_all_again();
  factory_.session_has_route(*s);
  if (s->route.via || has_link(*s)) s->ping(); // without a route, it would only delay a stop
}

/// The router has given up the direct chunks of a session. Returns whether another node forwards them from now on.
bool session_table::falls_back(const session_ptr& s) {
  auto via = s->route.can_change ? forwarder_for(*s) : nullptr;
  if (!via) return false;
  s->route.link_due_ms = 0;
  take_route(s, std::move(via));
  return true;
}

/// `via` does not forward for `s` any more. With `may_dial`, the peer may be well, so the router gets time to dial it.
void session_table::lose_forwarder(const session_ptr& s, const session_ptr& via, const error& why, bool may_dial,
                                   compat::host_type* host) {
  auto& route = s->route;
  if (std::erase(route.forwarders, via) == 0) return;
  const bool has_other_route = route.via != via || has_link(*s);
  if (route.can_change && (has_other_route || may_dial || forwarder_for(*s))) {
    choose_route(s);
    if (route.via || has_link(*s)) s->ping();
    return;
  }
  if (route.via == via && has_other_route) route.via = nullptr;
  end(s, why, has_other_route, host);
}

void session_table::end_unless_routed(session& s) {
  const time_ms due_ms = s.route.link_due_ms, now = resources->services->now_ms();
  if (due_ms > now)
    resources->services->tick_later(service_, due_ms - now);
  else if (due_ms != 0)
    s.break_off({errc::unreachable, "the node between the two is gone"});
}

} // namespace hanse::internal
