// How the router handles messages that arrive. They pass the checks of host, time and replay, then go to an engine, to
// a stream, to a waiting request, or to the node itself.
#include "hanse/protocols/wire/internal/wire_fields.hpp"
#include "hanse/transport/link/link_debt.hpp"
#include "hanse/transport/router/internal/identity_lookup.hpp"
#include "hanse/transport/router/router.hpp"

namespace hanse {

namespace {

/// Whether the message is a barrier of send_windows.hpp.
bool is_window_barrier(const envelope& e, const expected<internal::checked_call>& call) {
  return call && call->header.kind == call_kind::barrier && !call->header.sender && e.kind == message_kind::ask &&
         !e.stream && e.protocol.name == actors_protocol().name;
}

bool is_piece(const envelope& e) {
  const auto call = internal::read_call(e.body.view());
  return call && call->header.kind == call_kind::piece && e.protocol.name == actors_protocol().name;
}

} // namespace

void router::received(const identity& peer, std::vector<inbound> messages) {
  if (const auto link = links_.find(peer); link != links_.end() && !messages.empty())
    note_use(peer, link->second, messages.front().message);
  identity previous; // a series to one destination is paid for once, because an engine may just have ended
  for (auto& in : messages) {
    in.peer = peer;
    if (in.credit && std::exchange(previous, in.message.destination) != in.message.destination &&
        !may_be_taken(in.message) && !directory_.account_of(peer).established)
      in.credit->add_cost(stray_cost_ms);
    if (in.count == 1)
      receive(std::move(in));
    else if (!receive_burst(in))
      for (auto& one : singles_of(std::move(in))) receive(std::move(one));
  }
}

bool router::is_from_host(const inbound& in) const {
  return in.message.source == in.peer || directory_.host_of(in.message.source) == in.peer;
}

void router::receive(inbound&& in) {
  const auto& m = in.message;
  scope_.trace(m, "receive", [&] { return to_short_string(in.peer); });
  if (is_from_host(in)) return screen(std::move(in));
  reject(in, {errc::not_hosted, "its source is not advertised at the node that sent it"});
}

/// Delivers a burst to its engine here, with one lookup for all messages. Returns false if something is unusual or
/// wrong, so that each message must be checked by itself.
bool router::receive_burst(inbound& in) {
  const auto& m = in.message;
  const auto now = scope_.now();
  if (in.skip_replay_check || m.stream || m.trace || m.kind != message_kind::tell ||
      m.routing.scope == scope_kind::domain || m.protocol.name == unicast_protocol().name || !is_from_host(in) ||
      !check_time(m, now))
    return false;
  const auto* engine = engines_.find(m.destination);
  if (!engine || services_.claimant(m) || directory_.domain(m.destination) || !negotiate(engine->protocols, m.protocol))
    return false;
  const auto decided = gate_of(*engine).decide_at_node([&] { return internal::visit{.signer = {m.source, in.peer}}; });
  if (!decided || !decided.closed.empty()) return false;
  if (engine->access && (are_domains_loading_ || has_lineage(m, in.count))) return false;
  if (!engine->reads_call_headers && has_call_header(m, in.count)) return false;
  if (!replay_.accept_burst(m.source, m.destination, m.id, in.count, m.expires_ms(), now)) return false;
  if (engine->is_durable) in.sender_node = directory_.account_of(in.peer);
  if (const auto room = charge({engine->id}, in, false); !room)
    for (const auto& one : singles_of(std::move(in))) reject(one, room.error());
  else
    scope_.deliver(engine->gateway, std::move(in), decided.admitted());
  return true;
}

/// Whether the engine ran here before this start, and will probably be hosted again in a moment.
bool router::is_expected(const identity& engine) const {
  return scope_.now() < started_ms_ + hosting_patience_ms && !engines_.contains(engine) &&
         !watches_.is_released(engine) && directory_.host_of(engine) == scope_.self;
}

/// Checks time and replay. Reliable messages are checked for duplicates by their stream.
void router::screen(inbound&& in) {
  auto& m = in.message;
  const auto now = scope_.now();
  if (!in.skip_replay_check)
    if (const auto timely = check_time(m, now); !timely) return reject(in, timely.error());
  if (is_expected(m.destination)) return hold_early(without_engine_, std::move(in));
  if (waits_for_domains(in)) return hold_early(without_domains_, std::move(in));
  unicast_effects effects;
  if (const auto within = check_scope(m, in.peer); !within) {
    reject(in, within.error()); // tells the sender; its stream must know, too, so that it can go on
    if (m.stream) (void)unicast_.refuse(m, within.code(), now, effects, directory_.account_of(in.peer));
    return perform(std::move(effects));
  }
  if (m.stream && m.sent_ms < stored_.copied_ms) { // it may have been handled after the tables were copied
    (void)unicast_.refuse(m, errc::in_doubt, now, effects, directory_.account_of(in.peer));
    return perform(std::move(effects));
  }
  if (m.stream) {
    note_stream(m.destination, m);
    if (m.destination != scope_.self && !engines_.contains(m.destination))
      return reject(in, {errc::engine_down, "no such engine on this node"});
    const auto taken = unicast_.receive(std::move(m), now, effects, directory_.account_of(in.peer));
    perform(std::move(effects));
    if (!taken) scope_.drop(taken.error());
    return;
  }
  if (in.skip_replay_check) return dispatch(std::move(in));
  if (!may_be_taken(m)) return dispatch(std::move(in)); // dispatch refuses it, so there is no need to remember its id
  const auto verdict =
      replay_.accept(m.source, m.destination, m.id, m.expires_ms(), now, directory_.account_of(in.peer));
  if (!verdict) return scope_.observer.dropped(&m, verdict.error()); // no fault: it would answer the original request
  if (*verdict == replay_verdict::fresh) return dispatch(std::move(in));
  // An answer waits only for the sake of the order. A crash ends its request, so nobody would take a copy of it.
  const bool is_answer = m.kind == message_kind::reply || m.kind == message_kind::fault;
  if (is_answer && !early_shares_.has_room(in.peer, 1, directory_.account_of(in.peer).established))
    return dispatch(std::move(in));
  hold_early(without_mark_, std::move(in));
}

/// Keeps a message that has come before its engine, its domain or the mark of its id. Without room, the message is
/// dropped. Its sender gets a refusal only if no later copy can be handled, or if it is a piece, whose copies do no
/// harm. The stream of a reliable message repeats it.
void router::hold_early(std::vector<inbound>& waiting, inbound in) {
  const auto from = directory_.account_of(in.peer);
  if (early_shares_.take(in.peer, 1, from.established)) return waiting.push_back(std::move(in));
  const error why{errc::queue_full,
                  "too many messages wait until the node is ready for them" + early_shares_.largest_user_in_words()};
  const auto& m = in.message;
  const auto remembers_id = [&] {
    const auto verdict = replay_.accept(m.source, m.destination, m.id, m.expires_ms(), scope_.now(), from);
    return verdict && *verdict == replay_verdict::fresh;
  };
  if (!m.stream && (in.skip_replay_check || is_piece(m) || remembers_id())) return reject(in, why);
  scope_.observer.dropped(&m, why);
}

void router::screen_again(std::vector<inbound>& waiting) {
  auto all = std::exchange(waiting, {});
  for (const auto& in : all) early_shares_.give_back(in.peer);
  for (auto& in : all) screen(std::move(in));
}

/// Whether something on this node takes messages to that destination, or waits for that answer.
bool router::may_be_taken(const envelope& e) {
  if (e.kind == message_kind::reply || e.kind == message_kind::fault) return requests_.find(e.in_reply_to) != nullptr;
  return e.destination == scope_.self || engines_.contains(e.destination) || services_.claimant(e) ||
         directory_.domain(e.destination);
}

void router::dispatch(inbound&& in) {
  const auto& m = in.message;
  if (m.protocol.name == unicast_protocol().name) {
    if (m.destination != scope_.self && !engines_.contains(m.destination)) return scope_.drop(errc::wrong_recipient);
    unicast_effects effects;
    const auto done = unicast_.receive_control(m.source, m.destination, m.body.view(), scope_.now(), effects,
                                               directory_.account_of(in.peer));
    perform(std::move(effects));
    if (!done) scope_.drop(done.error());
    return;
  }
  const bool is_answer = m.kind == message_kind::reply || m.kind == message_kind::fault;
  if (!is_answer && m.destination != scope_.self) return to_engine(std::move(in));
  const auto delivery = in.delivery;
  if (is_answer)
    take_answer(in);
  else
    to_node(std::move(in));
  if (delivery) handled({{*delivery, errc::none}});
}

/// Prepares a message for a receiver that does not read call headers. Returns false if it was refused.
bool router::remove_header(inbound& in, const reading& call) {
  const auto removed = call ? internal::remove_header(in.message, *call) : call.error();
  if (removed) return true;
  if (in.delivery) handled({{*in.delivery, removed.code()}});
  reject(in, removed.error());
  return false;
}

void router::to_engine(inbound&& in) {
  const auto& m = in.message;
  if (const auto* service = services_.claimant(m)) return to_service(*service, std::move(in));
  const auto refuse_it = [&](const error& why, errc result) {
    if (in.delivery) handled({{*in.delivery, result}});
    reject(in, why);
  };
  const auto call = internal::read_call(m.body.view());
  auto target = m.destination;
  if (directory_.domain(target)) {
    if (is_window_barrier(m, call) && engines_.serves(target))
      return take_barrier(engines_.all_serving(target), in, call->header);
    const auto serving = serving_engine(m, [&](const engine_entry& e) { return ask_gate(e, in, call); });
    if (!serving) return reject(in, serving.error());
    if (m.idempotency_key()) // the sender's group table has not seen it if this node serves the domain itself
      return reject(in, {errc::constraint, "an idempotency key is for one engine: a domain may choose another one"});
    if (last_.wound_down_ms != 0 && m.kind == message_kind::ask)
      return reject(in, {errc::engine_down, "the member's node is stopping"});
    target = *serving;
    engines_.next_turn(m.destination);
  }
  const auto* engine = engines_.find(target);
  if (!engine) return refuse_it({errc::wrong_recipient, "no such engine on this node"}, errc::engine_down);
  const auto decided = ask_gate(*engine, in, call);
  if (!decided) return refuse_it(decided.why, decided.why.code);
  if (is_window_barrier(m, call)) return take_barrier({{target}}, in, call->header);
  const bool is_for_actors = m.protocol.name == actors_protocol().name;
  const auto room =
      is_for_actors ? charge_actors_message(target, in, call) : charge({target}, in, call && call->has_deadline());
  if (!room) return refuse_it(room.error(), room.code());
  const bool keeps_header = engine->reads_call_headers;
  if (engine->is_in_program && !engine->is_durable && in.delivery && call) in.position = call->header.position;
  if (!keeps_header && !remove_header(in, call)) return;
  const bool has_ended = engine->is_durable && engine->protocols.empty() && !engine->engine; // its marks still count
  if (!has_ended && (!keeps_header || !is_for_actors))
    if (const auto spoken = negotiate(engine->protocols, m.protocol); !spoken)
      return refuse_it(spoken.error(), spoken.code());
  if (engine->is_durable) {
    const auto host = directory_.host_of(m.source);
    in.sender_node = directory_.account_of(host ? host : m.source);
  }
  // A durable engine keeps its idempotency keys itself. The router knows only those that Hanse 0.3 has stored.
  if (m.idempotency_key() && (!engine->is_durable || idempotent_.knows(m)))
    return to_engine_once(std::move(in), decided.admitted());
  scope_.trace(m, "deliver");
  scope_.deliver(engine->gateway, std::move(in), decided.admitted());
}

/// Handles a request with an idempotency key. The first one goes to its engine as soon as its record is durable.
/// Repetitions get the same answer.
void router::to_engine_once(inbound in, const internal::admission& pass) {
  const auto& m = in.message;
  auto known = idempotent_.take(m, scope_.now(), directory_.account_of(in.peer));
  if (known && known->is_first) {
    std::vector<record> change;
    change.push_back(std::move(*known->change));
    return save(std::move(change), [this, pass, in = std::move(in)]() mutable {
      const auto* engine = engines_.find(in.message.destination);
      if (!engine) return reject(in, {errc::engine_down, "the engine has ended"});
      scope_.trace(in.message, "deliver");
      scope_.deliver(engine->gateway, std::move(in), pass);
    });
  }
  if (in.delivery) handled({{*in.delivery, errc::none}});
  if (!known) return accept(refusal_of(m.destination, m, known.error()));
  if (!known->answer) return;
  auto p = reply_to(m.destination, m, known->answer->body);
  p.message.kind = known->answer->kind;
  p.reliable = m.stream.has_value();
  accept(std::move(p));
}

/// Sends an engine's answer to a request with an idempotency key to all repetitions, too.
void router::note_answer(const post& p) {
  if (p.message.kind != message_kind::reply && p.message.kind != message_kind::fault) return;
  auto [others, change] = idempotent_.answered(p.message);
  if (change) scope_.write(std::move(*change));
  for (const auto id : others) {
    auto again = p;
    again.message.in_reply_to = id;
    accept(std::move(again));
  }
}

/// For a service, a reliable message counts as handled when it has been delivered.
void router::to_service(const receiver& service, inbound&& in) {
  const bool is_for_actors =
      in.message.destination == scope_.self && in.message.protocol.name == actors_protocol().name;
  const auto call = internal::read_call(in.message.body.view());
  const auto decided = ask_gate_of_services(in, call);
  const auto refuse_it = [&](const error& why) {
    if (in.delivery) handled({{*in.delivery, why.code}});
    reject(in, why);
  };
  if (!decided) return refuse_it(decided.why);
  if (in.message.idempotency_key() && in.message.destination != scope_.self)
    return reject(in, {errc::constraint, "an idempotency key is for one engine: a topic publishes each repetition"});
  if (call && in.peer == scope_.self) in.position = call->header.position;
  if (!is_for_actors && !remove_header(in, call)) return;
  if (is_for_actors && is_window_barrier(in.message, call))
    return take_barrier({{scope_.self, call->header.target}}, in, call->header);
  if (const auto room = is_for_actors ? charge_actors_message(scope_.self, in, call) : ok(); !room)
    return refuse_it(room.error());
  scope_.trace(in.message, "deliver");
  in.delivery.reset();
  in.needs_outcome = is_own_reliable_request(in);
  if (const auto link = links_.find(in.peer); link != links_.end()) in.channel = link->second.channel;
  scope_.deliver(service, std::move(in), decided.admitted());
}

/// Handles messages to the node itself: pings, watches, and the protocols of its services.
void router::to_node(inbound&& in) {
  const auto& m = in.message;
  if (const auto* service = services_.of_protocol(m.protocol.name)) return to_service(*service, std::move(in));
  if (m.protocol.name == monitor_protocol().name) return take_monitor(in);
  if (m.protocol.name == lookup_protocol().name) return take_lookup(in);
  if (m.protocol.name != node_protocol().name)
    return reject(in, {errc::unsupported_protocol, "no service of this node speaks " + m.protocol.name});
  if (m.protocol.major != node_protocol().major)
    return reject(in, {errc::unsupported_version, "this node speaks " + to_string(node_protocol())});
  if (m.kind == message_kind::tell && m.body.empty()) return; // see start_notices.hpp
  msgpack_reader request{split_call(m.body.view()).arguments};
  request.array_exactly(1);
  const bool is_ping = request.text(8) == "ping";
  if (!request.finish() || !is_ping) return reject(in, {errc::schema_mismatch, "a node answers [\"ping\"]"});
  if (m.kind == message_kind::ask) accept(reply_to(scope_.self, m, shared_bytes{internal::encode_array("pong")}));
}

/// Handles a watch, an unwatch or the end of an engine. It must come from the node that it speaks for.
void router::take_monitor(const inbound& in) {
  const auto& from = in.message.source;
  if (from != in.peer) return scope_.drop(errc::wrong_signer);
  const auto said = decode_monitor_message(in.message.body.view());
  if (!said) return scope_.drop(errc::schema_mismatch);
  const auto& engine = said->engine;
  if (said->down != errc::none) {
    if (watches_.is_placed(engine, from)) // only its host may say so
      engine_is_down(engine, {said->down, said->why}, said->exit_reason);
  } else if (said->has_restarted && engine == from) {
    hear_of_break(from);
  } else if (said->has_restarted) {
    if (watches_.is_placed(engine, from)) state_is_lost(engine, "the engine has restarted after an exception");
  } else if (engine == scope_.self) {
    return; // the watcher notices by its link when this node is gone
  } else if (said->unwatch) {
    watches_.remove_watcher(engine, from, scope_.now());
  } else if (const auto* e = engines_.find(engine);
             e && e->is_leased && !admits_node(gate_of(*e), internal::purpose::see, from)) {
    scope_.drop(errc::permission_denied); // a watcher decides how long a leased engine lives
  } else if (e || is_expected(engine)) {
    if (!watches_.add_watcher(engine, directory_.account_of(from), scope_.now())) scope_.drop(errc::table_full);
  } else if (!watches_.is_released(engine)) { // the next advert of a released engine tells the watcher
    tell_end(from, engine);
  }
}

void router::take_answer(const inbound& in) {
  const auto& m = in.message;
  auto* r = requests_.find(m.in_reply_to);
  if (!r || r->source != m.destination) return scope_.drop(errc::not_found); // the request has ended, or never existed
  const bool from_asked = r->destination == m.source || (r->any_at_node && in.peer && in.peer == r->handed_to);
  const bool fault = m.kind == message_kind::fault;
  if (from_asked && is_working_notice(m)) {
    if (r->is_patient) r->expires_ms = scope_.now() + m.ttl_ms;
    return;
  }
  answer a;
  if (fault) {
    auto body = decode_fault(m.body.view());
    a.fault = body ? *body : fault_body{errc::schema_mismatch, "the fault cannot be read", 0, {}};
    // The node itself has answered in place of the engine, so the error is not that of a handler.
    if (body && !body->outcome && m.source == in.peer && m.source != r->destination)
      a.fault->outcome = fault_of({body->code}).outcome;
  }
  if (!from_asked) {
    // Only the node that was thought to host the engine may say that it does not. The node that hosts it now does not
    // matter, because the advert of a move may have arrived before this fault.
    if (!fault || r->handed_to != m.source) return scope_.drop(errc::wrong_signer);
    if (a.fault->code == errc::wrong_recipient || a.fault->code == errc::engine_down)
      lookup_->doubt({r->destination, r->source, r->expires_ms});
    if (r->reliable && r->handed_to != scope_.self) return refused_there(m.in_reply_to, *a.fault);
    const bool elsewhere = a.fault->code == errc::wrong_recipient;
    if (elsewhere && r->retry && scope_.now() + resolve_again_ms < r->expires_ms)
      return requests_.retry_later(m.in_reply_to, scope_.now());
    if (elsewhere && !r->group) a.fault = fault_of({errc::engine_down, "the engine is not running"});
  }
  a.body = m.body;
  a.trace = m.trace;
  a.from = m.source;
  a.node = in.peer;
  scope_.trace(m, fault ? "fault" : "reply");
  settle(m.in_reply_to, std::move(a));
}

/// Counts a message that is refused, and tells its sender if it waits for an answer. If a reliable message may be
/// accepted later, its sender is not told, because its stream repeats it. The refusal goes back to the node that sent
/// the message. It never causes a dial, because nobody has verified the addresses.
void router::reject(const inbound& in, const error& why) {
  const auto& e = in.message;
  scope_.observer.dropped(&e, why);
  if (in.peer != scope_.self && watches_.is_released(e.destination)) lookup_->redirect(in.peer, e.destination);
  const bool is_temporary = why.code == errc::not_hosted || why.code == errc::expired || why.code == errc::clock_skew;
  if (e.stream ? is_temporary : e.kind != message_kind::ask) return;
  auto refusal = refusal_of(scope_.self, e, why);
  if (in.peer != scope_.self) {
    refusal.next_hop = in.peer;
    refusal.dials = false;
  }
  accept(std::move(refusal));
}

// --- destinations on this node ---

/// Whether a message can be handed over on this node: to an engine, a claimant, or an engine that serves the domain.
bool router::is_here(const envelope& e) const {
  return engines_.contains(e.destination) || services_.claimant(e) ||
         (engines_.serves(e.destination) && serving_engine(e).has_value());
}

/// The engine here that takes a message to a domain. Errors: `permission_denied` (this node is neither a member nor an
/// introducer), and those of engine_table::serving. With `gate`, only the engines count that it admits.
expected<identity> router::serving_engine(const envelope& e,
                                          const std::function<internal::verdict(const engine_entry&)>& gate) const {
  const auto* d = directory_.domain(e.destination);
  if (!d || (!d->contains(scope_.self) && std::ranges::find(d->introducers, scope_.self) == d->introducers.end()))
    return error{errc::permission_denied, "this node is no member of the domain " + to_short_string(e.destination)};
  return engines_.serving(e.destination, e.protocol, [&](const engine_entry& engine) {
    const auto decided = gate ? gate(engine) : internal::verdict{};
    return decided ? ok() : expected<unit>{decided.why};
  });
}

/// A message that must stay in a domain must come from a member and go to a member. `peer` hosts the message's source.
expected<unit> router::check_scope(const envelope& e, const identity& peer) const {
  if (e.routing.scope != scope_kind::domain) return ok();
  const auto* d = directory_.domain(e.routing.domain);
  for (const auto& node : {scope_.self, peer})
    if (!d || !d->contains(node))
      return error{errc::permission_denied, "node " + to_short_string(node) + " is no member of the domain " +
                                                to_short_string(e.routing.domain)};
  return ok();
}

} // namespace hanse
