// How a message of this node ends. Its stream, its node's links and its destination each know a part of whether it was
// handled. The request table combines that into an outcome, and this file tells the sender once.
#include "hanse/transport/router/internal/steps.hpp"

namespace hanse::internal::outcomes {

// --- the sender is told ---

/// A session reports its own losses, because only it knows whether its peer has ended it on purpose.
static bool is_lost_in_stop(const router_parts& r, const pending_request& request, errc why) {
  const bool is_outage =
      why == errc::timed_out || why == errc::unreachable || why == errc::link_closed || why == errc::in_doubt;
  return is_outage && extends_stop(r, request) && !r.has_sessions();
}

/// Ends the span of a message for which no answer will come.
static void trace_failure(router_parts& r, const pending_request& request, message_id id, const error& why) {
  envelope e;
  e.kind = request.acknowledgement ? message_kind::tell : message_kind::ask;
  e.source = request.source;
  e.destination = request.destination;
  e.id = id;
  e.trace = request.trace;
  r.scope.trace(e, "fault", [&why] { return to_string(why); });
}

void settle(router_parts& r, message_id id, answer&& a) {
  const auto request = r.requests.settle(id, a);
  if (!request) return;
  if (request->trace && a.fault && !a.trace) trace_failure(r, *request, id, {a.fault->code, a.fault->detail});
  if (!a.fault && extends_stop(r, *request)) r.stop.confirmed(request->handed_to, r.now());
  if (a.fault && is_lost_in_stop(r, *request, a.fault->code)) r.stop.note_loss();
  if (!request->group) return r.scope.answer_to(request->reply_to, std::move(a));
  r.groups.ended(request->group, request->member, std::move(a));
  sending::send_copies(r); // the group may try its next member
}

/// Ends a message that got no answer. A reliable one may have been handled if it has left this node.
void settle_unheard(router_parts& r, message_id id, error why) {
  settle(r, id, failed(0, r.requests.fault_without_answer(id, std::move(why))));
}

/// Ends a reliable message through its stream, so that the stream does not send it again.
void give_up(router_parts& r, message_id id, const error& why) {
  const auto* request = r.requests.get(id);
  with_streams(r, [&](auto& fx) { r.streams.give_up(request->source, request->destination, id, why, r.now(), fx); });
}

// --- it does not leave this node ---

void fail_post(router_parts& r, const post& p, const error& why) {
  if (!p.group) return r.scope.answer_to(p.reply_to, failed(p.token, fault_of(why)));
  r.groups.ended(p.group, p.member, failed(0, fault_of(why)));
  sending::send_copies(r);
}

void drop_post(router_parts& r, post p, const error& why) {
  for (const auto& one : singles_of(std::move(p))) {
    r.scope.observer.dropped(&one.message, why);
    fail_post(r, one, why);
  }
}

/// An unreliable request to a durable engine waits while the engine's node is away, unless a copy may have arrived.
static bool waits_for_return(router_parts& r, const envelope& e, const error& why) {
  if (e.stream || (why.code != errc::unreachable && why.code != errc::no_address)) return false;
  const auto* request = r.requests.get(e.id);
  return request && request->retry && !request->ends_with_link && request->is_unsent() &&
         is_durable(r.known.adverts(), e.destination) && r.now() + 2 * resolve_again_ms < request->expires_ms;
}

/// Handles a message that cannot be sent. A reliable one is sent again by its stream if its node may come back, or if
/// earlier copies may still arrive.
void refuse(router_parts& r, const envelope& e, const error& why) {
  if (waits_for_return(r, e, why)) return r.requests.retry_later(e.id, r.now());
  r.scope.observer.dropped(&e, why);
  if (!e.stream) return settle(r, e.id, failed(0, fault_of(why)));
  if (why.code == errc::engine_down) r.stop.forget(e.id);
  const bool is_temporary =
      why.code == errc::no_address || why.code == errc::unreachable || why.code == errc::queue_full;
  const auto* request = r.requests.get(e.id);
  if (request && request->is_unsent() && !is_temporary) give_up(r, e.id, why);
}

/// Whether a message for which no datagram session could be made has another way now, such as a spool.
static bool has_way_without_session(router_parts& r, const outbound& out) {
  if (!out.needs_session || out.message.stream) return false;
  const auto decided = r.known.route_of(out.message);
  return decided && !needs_session(r, decided->by);
}

/// Whether the copy for a member that cannot be dialled should stay, because a spool will take it if the member stays
/// away. Its group does not wait for it: the member becomes late, and the next one gets a copy.
static bool waits_for_slow_way(router_parts& r, const pending_request& request, const outbound& out, const error& why) {
  const auto& e = out.message;
  if (e.stream || !r.known.undialable(request.handed_to) || !r.known.has_slow_way(request.handed_to, e)) return false;
  return why.code == errc::link_closed || (out.needs_session && r.known.datagrams_failed(request.handed_to));
}

/// Messages that a closing link did not send go another way, or wait for the next link. So does a message whose
/// datagrams cannot leave. Messages that were dropped by a policy fail.
void unsent(router_parts& r, std::vector<outbound> messages, const error& why) {
  const auto now = r.now();
  for (auto& out : messages) {
    if (out.count > 1) {
      unsent(r, singles_of(std::move(out)), why);
      continue;
    }
    auto& e = out.message;
    e.transport.patient = out.is_patient;
    if (!out.dials) { // a better link may take over, and then its receiver is not told of any loss
      why.code == errc::link_closed ? sending::hand_to_link(r, out.node, std::move(e), false) : refuse(r, e, why);
      continue;
    }
    const bool wished = std::exchange(e.transport.datagrams, false);
    const auto* request = r.requests.copy_returned(e.id);
    if (!request && e.kind == message_kind::ask && !e.stream)
      r.scope.drop(errc::cancelled);              // nobody waits for its answer any more
    else if (wished && request && request->group) // the group has chosen this member
      sending::hand_to_link(r, identity{request->handed_to}, std::move(e));
    else if (request && request->group && waits_for_slow_way(r, *request, out, why))
      request->any_at_node ? sending::send_to_node(r, identity{request->handed_to}, std::move(e), true)
                           : sending::resolve(r, std::move(e), now);
    else if (request && request->group && !e.stream) // the group chooses another one
      settle(r, e.id, failed(0, fault_of(why)));
    else if ((wished || why.code == errc::link_closed || has_way_without_session(r, out)) && now < e.expires_ms())
      sending::resolve(r, std::move(e), now);
    else if (!e.stream) // streams retransmit by themselves
      refuse(r, e, why);
  }
}

// --- the destination answers ---

/// The destination's node reports that no engine there got a reliable message.
static void refused_there(router_parts& r, message_id id, const fault_body& fault) {
  const auto* request = r.requests.get(id);
  if (request->is_confirmed && fault.code == errc::in_doubt) return settle(r, id, failed(0, fault));
  const bool no_engine = fault.code == errc::engine_down || fault.code == errc::wrong_recipient;
  if (no_engine && is_durable(r.known.adverts(), request->destination))
    return; // it is moving or starting, with its marks
  if (const auto why = request_table::error_after_refusal(*request, fault)) give_up(r, id, *why);
}

void take_answer(router_parts& r, const inbound& in) {
  const auto& m = in.message;
  const auto* request = r.requests.get(m.in_reply_to);
  if (!request && m.kind == message_kind::reply) r.groups.answered_late(m.in_reply_to, in.peer);
  if (!request || request->source != m.destination) return r.scope.drop(errc::not_found); // it has ended, or never was
  const bool from_asked =
      request->destination == m.source || (request->any_at_node && in.peer && in.peer == request->handed_to);
  const bool fault = m.kind == message_kind::fault;
  if (from_asked && is_working_notice(m)) return r.requests.engine_progressed(m.in_reply_to, r.now() + m.ttl_ms);
  answer a;
  if (fault) {
    auto body = decode_fault(m.body.view());
    a.fault = body ? *body : fault_body{errc::schema_mismatch, "the fault cannot be read", 0, {}};
    // The node itself has answered in place of the engine, so the error is not that of a handler.
    if (body && !body->outcome && m.source == in.peer && m.source != request->destination)
      a.fault->outcome = fault_of({body->code}).outcome;
  }
  if (!from_asked) {
    // Only the node that was thought to host the engine may say that it does not. The node that hosts it now does not
    // matter, because the advert of a move may have arrived before this fault.
    if (!fault || request->handed_to != m.source) return r.scope.drop(errc::wrong_signer);
    const bool elsewhere = a.fault->code == errc::wrong_recipient;
    if (elsewhere || a.fault->code == errc::engine_down)
      r.lookup.revalidate({request->destination, request->source, request->expires_ms});
    if (request->reliable && request->handed_to != r.self()) return refused_there(r, m.in_reply_to, *a.fault);
    if (elsewhere && request->retry && r.now() + resolve_again_ms < request->expires_ms)
      return r.requests.retry_later(m.in_reply_to, r.now());
    if (elsewhere && !request->group) a.fault = fault_of({errc::engine_down, "the engine is not running"});
  }
  a.body = m.body;
  a.trace = m.trace;
  a.from = m.source;
  a.node = in.peer;
  if (request->trace && !request->acknowledgement && r.now() > request->expires_ms)
    trace_failure(r, *request, m.in_reply_to, {errc::timed_out, "the answer came after the time limit"});
  r.scope.trace(m, fault ? "fault" : "reply");
  settle(r, m.in_reply_to, std::move(a));
}

// --- no answer comes ---

/// Sends the requests again whose engines were moving or away. Each gets a new id, because the old one may be known
/// there, and what is left of its time.
void retry(router_parts& r) {
  const auto now = r.now();
  for (auto& request : r.requests.take_retries(now)) {
    post p;
    p.token = request.token;
    p.reply_to = std::move(request.reply_to);
    p.is_patient = request.is_patient;
    p.ends_with_link = request.ends_with_link;
    p.hedged = request.hedged;
    p.parent_span = request.parent_span;
    if (request.trace)
      trace_failure(r, request, request.retry->id,
                    {errc::engine_down, "the engine was away, so the call is sent again"});
    p.message = std::move(*request.retry);
    p.message.id = 0;
    const auto expires = p.message.expires_ms();
    p.message.ttl_ms = expires > now ? static_cast<std::uint32_t>(expires - now) : 1;
    sending::send(r, std::move(p));
  }
}

/// Gives an overdue request more time if it is patient, and its link is slowly carrying it or its answer.
static bool waits_for_link(router_parts& r, message_id id) {
  const auto* request = r.requests.get(id);
  return request && r.requests.link_progressed(id, path_to(r, request->handed_to).progress_ms, r.now());
}

/// Fails the requests whose answers are overdue. The router waits late_answer_ms for a late answer, and looks only
/// every router_tend_ms. So the span of a call that has timed out ends up to 2 s after the caller's timeout.
void end_overdue(router_parts& r) {
  for (const auto id : r.requests.overdue(r.now()))
    if (!waits_for_link(r, id)) settle_unheard(r, id, {errc::timed_out, "no answer before the message expired"});
}

void give_up_calls_to(router_parts& r, const identity& engine, const char* why) {
  const auto& adverts = r.known.adverts();
  if (!r.ends_at_loss() || is_durable(adverts, engine)) return;
  const bool is_node = adverts.node(engine) != nullptr; // its services get messages, too
  const error doubt{errc::in_doubt, std::string{why} + "; the message may have been handled"};
  // The last call goes first, or else it would leave in place of an earlier one. A request that has its answer is no
  // longer among the requests, but stays in its stream until the acknowledgement comes.
  const auto is_call = [&](const identity& from, const identity& to) {
    return !is_node && to == engine && !is_durable(adverts, from);
  };
  for (auto left = r.streams.last_under_way(is_call); !left.empty(); left = r.streams.last_under_way(is_call))
    for (const auto& m : left)
      with_streams(r, [&](auto& fx) { r.streams.give_up(m->source, engine, m->id, doubt, r.now(), fx); });
  for (const auto id : r.requests.all()) {
    const auto* request = r.requests.get(id);
    if (!request || !request->reliable || request->destination != engine || is_durable(adverts, request->source) ||
        (is_node && !request->delays_stop))
      continue;
    give_up(r, id, doubt);
    settle(r, id, failed(0, fault_of(doubt))); // it may have left its stream
  }
}

} // namespace hanse::internal::outcomes
