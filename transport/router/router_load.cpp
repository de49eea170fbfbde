// How the router keeps a busy engine from delaying others: it charges what it delivers (backlog_table.hpp), and lets
// one-way messages to other nodes wait (send_windows.hpp).
#include "hanse/protocols/wire/internal/wire_fields.hpp"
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

/// A peer learns only whether its own messages are handled.
void router::take_barrier(const std::vector<actor_address>& receivers, const inbound& in, const call_header& header) {
  const bool waits = header.handler != internal::asks_for_window_size;
  const auto is_kept = waits ? backlogs_.keep_barrier(receivers, in, scope_.now()) : false;
  if (!is_kept) return reject(in, is_kept.error());
  if (!*is_kept) answer_barrier(in);
}

void router::answer_barrier(const inbound& barrier) {
  const auto& m = barrier.message;
  accept(reply_to(directory_.domain(m.destination) ? scope_.self : m.destination, m,
                  shared_bytes{internal::encode_array(backlogs_.window_bytes())}));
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
/// to go on. It takes the earlier messages of its source along, as far as their receiver has room.
void router::send_or_hold(post&& p) {
  const auto& e = p.message;
  if (windows_.holds_any() && !e.body.empty() && (e.kind == message_kind::reply || e.kind == message_kind::fault))
    for (auto& earlier : windows_.take_fitting(e.source, e.destination, scope_.now())) send_counted(std::move(earlier));
  if (last_.wound_down_ms != 0 || !windows_.must_wait(p)) return send_counted(std::move(p));
  if (const auto held = windows_.hold(p, scope_.now()); !held) drop_post(std::move(p), held.error());
}

/// A copy that has to wait has found its member. It leaves the table of groups, which all domains share.
void router::send_or_hold_copy(post copy) {
  if (copy.message.kind != message_kind::tell || copy.reliable) return accept(std::move(copy));
  if (!copy.next_hop && directory_.domain(copy.message.destination)) return accept(std::move(copy)); // it stays here
  if (last_.wound_down_ms == 0 && windows_.must_wait(copy))
    groups_.ended(std::exchange(copy.group, 0), copy.member, {});
  send_or_hold(std::move(copy));
}

void router::send_counted(post&& p) {
  auto barrier = windows_.count(p);
  if (p.count == 1)
    accept(std::move(p));
  else if (!post_burst(p))
    for (auto& one : singles_of(std::move(p))) accept(std::move(one));
  if (barrier) send_barrier(*std::move(barrier));
}

/// Sends held messages whatever their windows say. None stands for any source.
void router::send_held(const identity& source) {
  for (auto& p : windows_.take(source, scope_.now())) send_counted(std::move(p));
}

/// Lets the held messages of an engine that ends go on waiting, as far as their receivers have no room for them.
void router::let_linger(const engine_entry& ending) {
  for (auto& p : windows_.take_fitting(ending.id, {}, scope_.now())) send_counted(std::move(p));
  if (!windows_.receivers_of(ending.id).empty()) lingering_.emplace(ending.id, lingering_sender{*ending.key});
}

/// Whether messages of this engine wait for a receiver at this node.
bool router::holds_for(const identity& node, const identity& engine) const {
  return std::ranges::any_of(windows_.receivers_of(engine), [&](const auto& to) { return node_of(to) == node; });
}

void router::tend_lingering() {
  for (auto next = lingering_.begin(); next != lingering_.end();) {
    auto& [engine, sender] = *next;
    for (const auto& node : std::exchange(sender.late_watchers, {})) tell_end(node, engine);
    next = windows_.receivers_of(engine).empty() ? lingering_.erase(next) : std::next(next);
  }
}

identity router::node_of(const internal::window_receiver& to) const {
  return to.member ? to.member : to.ref ? to.destination : directory_.host_of(to.destination);
}

/// Only a receiver at the other end of a link has a window. For others, the barrier is confirmed at once.
void router::send_barrier(post barrier) {
  const auto to = internal::window_receiver_of(barrier);
  const auto host = node_of(to);
  const bool is_for_node = host == to.destination && !to.ref;
  const auto header = internal::read_call(barrier.message.body.view())->header;
  const bool is_understood = to.member || header.handler != 0 ? reads_outcomes(host) : reads_call_headers(host);
  if (is_for_node || !links_.contains(host) || !is_understood) {
    answer confirmed;
    confirmed.token = barrier.token;
    windows_.settle(confirmed);
    return;
  }
  barrier.reply_to = scope_.own_receiver();
  accept(std::move(barrier));
}

void router::send_released(const internal::window_receiver& to) {
  while (auto p = windows_.next(to, scope_.now())) send_counted(*std::move(p));
}

void router::follow_barriers() {
  for (const auto& a : std::exchange(scope_.own_answers, {})) send_released(windows_.settle(a));
}

void router::tend_windows() {
  auto [expired, barriers] = windows_.tick(scope_.now());
  for (auto& p : expired) drop_post(std::move(p), {errc::timed_out, "it has waited too long for a busy engine"});
  for (auto& barrier : barriers) {
    const auto to = internal::window_receiver_of(barrier);
    send_barrier(std::move(barrier));
    send_released(to);
  }
}

void router::drop_post(post p, const error& why) {
  for (const auto& one : singles_of(std::move(p))) {
    scope_.observer.dropped(&one.message, why);
    fail_post(one, why);
  }
}

} // namespace hanse
