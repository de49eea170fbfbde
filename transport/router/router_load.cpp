// How the router keeps a busy engine from delaying others: it charges what it delivers (backlog_table.hpp), and lets
// one-way messages to other nodes wait (send_windows.hpp).
#include "hanse/transport/router/router.hpp"

namespace hanse {

// --- as receiver ---

/// Such a request has no stream if it stays on this node.
bool router::is_own_reliable_request(const inbound& in) {
  if (in.peer != scope_.self || in.message.kind != message_kind::ask) return false;
  const auto* own = requests_.find(in.message.id);
  return own && own->reliable;
}

/// Call it after the gate, so that only an admitted caller learns that an engine is busy.
expected<unit> router::charge(const actor_address& to, inbound& in, bool has_deadline) {
  const auto& m = in.message;
  const auto now = scope_.now();
  const bool is_local = in.peer == scope_.self;
  in.needs_outcome = in.delivery.has_value();
  if (m.kind == message_kind::ask) {
    in.needs_outcome |= is_own_reliable_request(in) || (!to.ref && m.destination != to.at);
    // The time counts from now, because links do not correct small differences between clocks.
    if (has_deadline)
      in.deadline_ms = std::min(now + m.ttl_ms, m.expires_ms() + static_cast<time_ms>(clock_difference_min_ms));
  }
  return backlogs_.charge(to, in, directory_.account_of(in.peer), is_local, now);
}

/// Charges a message of actors_protocol, unless the node deals with it at once. Pieces have a quota of their own.
expected<unit> router::charge_actors_message(const identity& at, inbound& in, const reading& call) {
  const auto kind = call ? call->header.kind : call_kind::call;
  if (kind == call_kind::probe || (kind >= call_kind::hold && kind <= call_kind::piece)) return ok();
  const bool has_deadline = call && call->has_deadline();
  if (at != scope_.self) return charge({at}, in, has_deadline);
  return call && call->header.target ? charge({at, call->header.target}, in, has_deadline) : ok();
}

std::vector<peer_info> router::peers_with_backlogs() const {
  auto all = directory_.peers();
  for (auto& p : all) p.backlog_bytes = backlogs_.bytes_of(p.id);
  return all;
}

std::vector<engine_entry> router::engines_with_backlogs() const {
  auto all = engines_.all();
  for (auto& e : all) e.backlog = backlogs_.of(e.id, scope_.now());
  return all;
}

// --- as sender ---

/// Sends a post of an engine or service, or lets it wait. An answer does not wait, because the busy engine may need it
/// to go on. It takes the earlier messages of its source along, so that their order holds.
void router::send_or_hold(post p) {
  const auto& e = p.message;
  if (windows_.holds_any() && !e.body.empty() && (e.kind == message_kind::reply || e.kind == message_kind::fault))
    send_held(e.source, e.destination);
  if (last_.wound_down_ms != 0 || !windows_.must_wait(p)) return send_counted(std::move(p));
  if (const auto held = windows_.hold(p, scope_.now()); !held) drop_post(std::move(p), held.error());
}

void router::send_counted(post p) {
  auto barrier = windows_.count(p);
  if (p.count == 1)
    accept(std::move(p));
  else if (!post_burst(p))
    for (auto& one : singles_of(std::move(p))) accept(std::move(one));
  if (barrier) send_barrier(*std::move(barrier));
}

/// Sends held messages whatever their windows say. None stands for any source or destination.
void router::send_held(const identity& source, const identity& destination) {
  for (auto& p : windows_.take(source, destination, scope_.now())) send_counted(std::move(p));
}

/// Only an engine at the other end of a link has a window. For other destinations, the barrier is confirmed at once.
void router::send_barrier(post barrier) {
  const auto& to = barrier.message.destination;
  const auto host = directory_.host_of(to);
  if (host == to || !links_.contains(host) || !reads_call_headers(host)) {
    answer confirmed;
    confirmed.token = barrier.token;
    windows_.settle(confirmed);
    return;
  }
  barrier.reply_to = scope_.own_receiver();
  accept(std::move(barrier));
}

void router::send_released(const identity& destination) {
  while (auto p = windows_.next(destination, scope_.now())) send_counted(*std::move(p));
}

void router::follow_barriers() {
  for (const auto& a : std::exchange(scope_.own_answers, {})) send_released(windows_.settle(a));
}

void router::tend_windows() {
  auto [expired, barriers] = windows_.tick(scope_.now());
  for (auto& p : expired) drop_post(std::move(p), {errc::timed_out, "it has waited too long for a busy engine"});
  for (auto& barrier : barriers) {
    const auto destination = barrier.message.destination;
    send_barrier(std::move(barrier));
    send_released(destination);
  }
}

void router::drop_post(post p, const error& why) {
  for (const auto& one : singles_of(std::move(p))) {
    scope_.observer.dropped(&one.message, why);
    fail_post(one, why);
  }
}

} // namespace hanse
