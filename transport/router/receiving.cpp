// The way of a message that arrives. Its link has verified the signature. waiting.md lists the places at which it may
// wait.
//
//   take_messages  its source must be advertised at the peer that has sent it
//   screen         must be timely; waits until the node is ready for it; passes its stream or the check for replays
//   dispatch       goes to a waiting request (outcomes.cpp), or to one of these:
//   to_engine      passes the engine's gate, and is charged to its peer
//   to_service
//   to_node
//   reject         counts a message that has failed at any step, and tells its sender if that waits
#include "hanse/protocols/unicast/internal/ordered_session.hpp"
#include "hanse/protocols/wire/internal/plain_answers.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"
#include "hanse/transport/link/link_debt.hpp"
#include "hanse/transport/router/internal/steps.hpp"
#include "hanse/transport/router/release.hpp"

namespace hanse::internal::receiving {

/// The header of a message that is being delivered. It is read once.
using reading = expected<checked_call>;

static bool may_be_taken(router_parts& r, const envelope& e);
static void check_host(router_parts& r, inbound&& in);
static bool deliver_burst(router_parts& r, inbound& in);
static bool waits_for_domains(const router_parts& r, const inbound& in);
static expected<unit> check_scope(const router_parts& r, const envelope& e, const identity& peer);
static void enter_stream(router_parts& r, inbound&& in);
static void check_replay(router_parts& r, inbound&& in);
static void hold_early(router_parts& r, early_for what, inbound in);
static void note_hop(router_parts& r, const inbound& in, const identity& to);
static expected<unit> check_ban(const router_parts& r, const inbound& in);
static void to_engine(router_parts& r, inbound&& in);
static expected<identity> choose_member(router_parts& r, const inbound& in, const reading& call);
static verdict check_access(const router_parts& r, const engine_entry& engine, const inbound& in, const reading& call);
static void to_engine_once(router_parts& r, inbound in, const admission& pass);
static void to_service(router_parts& r, const receiver& service, inbound&& in);
static void to_node(router_parts& r, inbound&& in);
static bool is_own_reliable_request(router_parts& r, const inbound& in);
static expected<unit> charge(router_parts& r, const actor_address& to, inbound& in, bool has_deadline);
static expected<unit> charge_actors_message(router_parts& r, const identity& at, inbound& in, const reading& call);
static bool is_window_barrier(const envelope& e, const reading& call);
static void take_barrier(router_parts& r, const std::vector<actor_address>& to, const inbound& in, const reading& call);
static bool strip_header(router_parts& r, inbound& in, const reading& call);
static void turn_away(router_parts& r, const inbound& in, const error& why, errc result);
static void turn_stranger_away(router_parts& r, const inbound& in, const reading& call, const verdict& decided);
static bool take_refusal_note(router_parts& r, const inbound& in);

// --- the host ---

/// Without a link, the sender's advert has come with its messages, or before them.
static expected<unit> check_sender_release(const router_parts& r, const identity& peer, bool has_link) {
  if (has_link) return r.known.check_link_release(peer);
  const auto* advert = r.known.adverts().node(peer);
  return advert ? check_release(advert->value) : ok();
}

/// Reliable messages wait at their sender for its upgrade. A request of this node may have left before the peer's
/// advert came, so its caller gets the reason in place of the answer.
static void refuse_old_messages(router_parts& r, const identity& peer, std::vector<inbound> messages,
                                const error& why) {
  for (auto& in : messages) {
    in.peer = peer;
    const auto& m = in.message;
    const bool is_answer = m.kind == message_kind::reply || m.kind == message_kind::fault;
    const auto* request = is_answer && !m.stream ? r.requests.get(m.in_reply_to) : nullptr;
    if (request && !request->reliable && request->handed_to == peer)
      outcomes::settle(r, m.in_reply_to, failed(0, fault_of(why)));
    m.stream ? r.scope.observer.dropped(&m, why) : reject(r, in, why);
  }
}

void take_messages(router_parts& r, const identity& peer, std::vector<inbound> messages) {
  const auto* link = r.links.find(peer);
  if (const auto fits = check_sender_release(r, peer, link != nullptr); !fits)
    return refuse_old_messages(r, peer, std::move(messages), fits.error());
  if (link && !messages.empty()) linking::note_use(r, *link, messages.front().message);
  identity previous; // a series to one destination is paid for once, because an engine may just have ended
  for (auto& in : messages) {
    in.peer = peer;
    // A stranger that sends to nobody is slowed down, because each of its messages has cost us a verification.
    if (in.credit && std::exchange(previous, in.message.destination) != in.message.destination &&
        !may_be_taken(r, in.message) && !r.known.account_of(peer).established)
      in.credit->add_cost(stray_cost_ms);
    if (in.count == 1)
      check_host(r, std::move(in));
    else if (!deliver_burst(r, in))
      for (auto& one : singles_of(std::move(in))) check_host(r, std::move(one));
  }
}

/// Whether something on this node takes messages to that destination, or waits for that answer.
static bool may_be_taken(router_parts& r, const envelope& e) {
  if (e.kind == message_kind::reply || e.kind == message_kind::fault) return r.requests.get(e.in_reply_to) != nullptr;
  return e.destination == r.self() || r.engines.contains(e.destination) || r.services.claimant(e) ||
         r.known.domain(e.destination);
}

static bool is_from_host(const router_parts& r, const inbound& in) {
  return in.message.source == in.peer || r.known.host_of(in.message.source) == in.peer;
}

static void check_host(router_parts& r, inbound&& in) {
  r.scope.trace(in.message, "receive", [&] { return to_short_string(in.peer); });
  r.owed.note_arrival(in.peer, in.message, r.now());
  if (is_from_host(r, in)) return screen(r, std::move(in));
  reject(r, in, {errc::not_hosted, "its source is not advertised at the node that sent it"});
}

/// A short cut: delivers a burst to its engine, with one lookup for all messages. Returns false if anything is unusual
/// or wrong, so that each message takes the whole way.
static bool deliver_burst(router_parts& r, inbound& in) {
  const auto& m = in.message;
  const auto now = r.now();
  if (in.skip_replay_check || m.stream || m.trace || m.kind != message_kind::tell ||
      m.routing.scope == scope_kind::domain || m.protocol.name == unicast_protocol().name || !is_from_host(r, in) ||
      !check_time(m, now) || !check_ban(r, in))
    return false;
  const auto* engine = r.engines.find(m.destination);
  if (!engine || r.services.claimant(m) || r.known.domain(m.destination) || !negotiate(engine->protocols, m.protocol))
    return false;
  const auto decided = gate_of(r, *engine).decide_at_node([&] { return visit{.signer = {m.source, in.peer}}; });
  if (!decided.opens_all()) return false;
  if (engine->access && has_lineage(m, in.count)) return false;
  if (!engine->reads_call_headers && has_call_header(m, in.count)) return false;
  // This comes last, because it remembers the ids.
  if (!r.ids.replays().accept_burst(m.source, m.destination, m.id, in.count, m.expires_ms(), now)) return false;
  if (engine->is_durable) in.sender_node = r.known.account_of(in.peer);
  if (const auto room = charge(r, {engine->id}, in, false); !room)
    for (const auto& one : singles_of(std::move(in))) reject(r, one, room.error());
  else
    r.scope.deliver(engine->gateway, std::move(in), decided.admitted());
  return true;
}

// --- time, readiness and copies ---

void screen(router_parts& r, inbound&& in) {
  const auto& m = in.message;
  if (!in.skip_replay_check)
    if (const auto timely = check_time(m, r.now()); !timely) return reject(r, in, timely.error());
  // A message waits before its id is remembered, because it passes all of this again afterwards.
  if (is_expected(r, m.destination)) return hold_early(r, early_for::engine, std::move(in));
  if (waits_for_domains(r, in)) return hold_early(r, early_for::domains, std::move(in));
  const auto refuse_in_stream = [&](errc why) { // so that the stream can go on behind it
    with_streams(r, [&](auto& fx) { (void)r.streams.refuse(m, why, r.now(), fx, r.known.account_of(in.peer)); });
  };
  if (const auto within = check_scope(r, m, in.peer); !within) {
    reject(r, in, within.error());
    if (m.stream) refuse_in_stream(within.code());
    return;
  }
  if (!m.stream) return check_replay(r, std::move(in));
  // It may have been handled after the tables were copied, and the copy would not know.
  if (m.sent_ms < r.ids.copied_ms()) return refuse_in_stream(errc::in_doubt);
  enter_stream(r, std::move(in));
}

void screen_again(router_parts& r, early_for what) {
  for (auto& in : r.waiting.take_early(what)) screen(r, std::move(in));
}

static bool waits_for_domains(const router_parts& r, const inbound& in) {
  const auto& m = in.message;
  const auto* engine = r.are_domains_loading ? r.engines.find(m.destination) : nullptr;
  return engine && (m.routing.scope == scope_kind::domain ||
                    check_access(r, *engine, in, read_call(m.body.view())).is == verdict::kind::not_yet);
}

/// A message that must stay in a domain must come from a member and go to a member. `peer` hosts the message's source.
static expected<unit> check_scope(const router_parts& r, const envelope& e, const identity& peer) {
  if (e.routing.scope != scope_kind::domain) return ok();
  const auto* d = r.known.domain(e.routing.domain);
  for (const auto& node : {r.self(), peer})
    if (!d || !d->contains(node))
      return error{errc::permission_denied, "node " + to_short_string(node) + " is no member of the domain " +
                                                to_short_string(e.routing.domain)};
  return ok();
}

/// The stream drops copies, and passes each message to `dispatch` when those that come before it have been there.
static void enter_stream(router_parts& r, inbound&& in) {
  auto& m = in.message;
  streaming::note_stream(r, m.destination, m);
  if (m.destination != r.self() && !r.engines.contains(m.destination))
    return reject(r, in, {errc::engine_down, "no such engine on this node"});
  unicast_effects effects;
  const auto taken = r.streams.receive(std::move(m), r.now(), effects, r.known.account_of(in.peer));
  streaming::perform(r, std::move(effects));
  if (!taken) r.scope.drop(taken.error());
}

static void check_replay(router_parts& r, inbound&& in) {
  const auto& m = in.message;
  if (in.skip_replay_check) return dispatch(r, std::move(in));
  if (!may_be_taken(r, m)) return dispatch(r, std::move(in)); // that refuses it, so there is no need to remember its id
  const auto from = r.known.account_of(in.peer);
  const auto seen = r.ids.replays().accept(m.source, m.destination, m.id, m.expires_ms(), r.now(), from);
  if (!seen) return r.scope.observer.dropped(&m, seen.error()); // no fault: it would answer the original request
  if (*seen == replay_verdict::fresh) return dispatch(r, std::move(in));
  if (lost_calls::is_stop_note(m))
    return dispatch(r, std::move(in)); // a copy does no harm, and its link is about to end
  // Its id is above the mark on the disk, so a restart would let a copy pass. An answer waits only for the sake of the
  // order: a crash ends its request, so nobody would take a copy of it.
  const bool is_answer = m.kind == message_kind::reply || m.kind == message_kind::fault;
  if (is_answer && !r.waiting.has_capacity_early(in.peer, from)) return dispatch(r, std::move(in));
  hold_early(r, early_for::replay_mark, std::move(in));
}

static bool is_piece(const envelope& e) {
  const auto call = read_call(e.body.view());
  return call && call->header.kind == call_kind::piece && e.protocol.name == actors_protocol().name;
}

static void hold_early(router_parts& r, early_for what, inbound in) {
  const auto from = r.known.account_of(in.peer);
  const auto held = r.waiting.hold_early(what, in, from);
  if (held) return;
  // The sender gets a refusal only if no later copy can be handled, or if this is a piece, whose copies do no harm. The
  // stream of a reliable message repeats it.
  const auto& m = in.message;
  const auto remembers_id = [&] {
    const auto seen = r.ids.replays().accept(m.source, m.destination, m.id, m.expires_ms(), r.now(), from);
    return seen && *seen == replay_verdict::fresh;
  };
  if (!m.stream && (in.skip_replay_check || is_piece(m) || remembers_id())) return reject(r, in, held.error());
  r.scope.observer.dropped(&m, held.error());
}

// --- the receiver ---

void dispatch(router_parts& r, inbound&& in) {
  const auto& m = in.message;
  if (m.protocol.name == unicast_protocol().name) { // acknowledgements and probes are for the streams of an engine
    if (m.destination != r.self() && !r.engines.contains(m.destination)) return r.scope.drop(errc::wrong_recipient);
    unicast_effects effects;
    const auto done = r.streams.receive_control(m.source, m.destination, m.body.view(), r.now(), effects,
                                                r.known.account_of(in.peer));
    streaming::perform(r, std::move(effects));
    if (!done) r.scope.drop(done.error());
    return;
  }
  const bool is_answer = m.kind == message_kind::reply || m.kind == message_kind::fault;
  if (!is_answer && m.destination != r.self()) return to_engine(r, std::move(in));
  const auto delivery = in.delivery;
  if (is_answer) note_hop(r, in, m.destination);
  if (is_answer)
    outcomes::take_answer(r, in);
  else
    to_node(r, std::move(in));
  if (delivery) streaming::handled(r, *delivery, errc::none); // no engine will report that
}

/// Work that passes between two engines here takes its causes along, also without a stream. The node needs none,
/// because it follows all engines anyway.
static void note_hop(router_parts& r, const inbound& in, const identity& to) {
  if (in.peer != r.self() || in.delivery) return;
  const auto& m = in.message;
  if (to != r.self()) r.streams.note_hop(m.source, to, r.now());
  // Lasting causes travel only in streams. What the machines of two engines tell each other passes no work on.
  const auto* sender = m.protocol.name == actors_protocol().name ? nullptr : r.engines.find(m.source);
  if (sender && sender->on_unnamed_causes) sender->on_unnamed_causes({});
}

/// A ban holds in both directions. An engine's messages to itself, such as its timers, are no traffic with others.
static expected<unit> check_ban(const router_parts& r, const inbound& in) {
  const auto& adverts = r.known.adverts();
  const auto& m = in.message;
  if (!adverts.has_trust_levels() || m.source == m.destination) return ok();
  if (adverts.trust_in_engine(m.source, in.peer) == trust_banned)
    return error{errc::untrusted, "the node " + to_short_string(r.self()) + " has banned the sender"};
  // Trust is this node's opinion, so other nodes may still call an engine that it has banned.
  if (in.peer == r.self() && adverts.trust(m.destination) == trust_banned) return error{errc::untrusted, "banned"};
  return ok();
}

/// Whether the host of a program's engine can use this header. It reads the sender's number and the name of the pieces.
static bool is_plain_call(const call_header& h) {
  return h.kind == call_kind::call && !h.target && !h.types && h.form != call_form::burst;
}

static void to_engine(router_parts& r, inbound&& in) {
  const auto& m = in.message;
  if (const auto* service = r.services.claimant(m)) return to_service(r, *service, std::move(in));
  if (const auto allowed = check_ban(r, in); !allowed) return turn_away(r, in, allowed.error(), allowed.code());
  const auto call = read_call(m.body.view());
  auto target = m.destination;
  if (r.known.domain(target)) {
    if (is_window_barrier(m, call) && r.engines.serves(target))
      return take_barrier(r, r.engines.all_serving(target), in, call);
    const auto member = choose_member(r, in, call);
    if (!member) return reject(r, in, member.error());
    target = *member;
  }
  const auto* engine = r.engines.find(target);
  if (!engine) return turn_away(r, in, {errc::wrong_recipient, "no such engine on this node"}, errc::engine_down);
  // The gate comes first, so that only an admitted caller learns that the engine is busy, or what it speaks.
  const auto decided = check_access(r, *engine, in, call);
  if (decided.stranger.id) return turn_stranger_away(r, in, call, decided);
  if (!decided) return turn_away(r, in, decided.why, decided.why.code);
  if (is_window_barrier(m, call)) return take_barrier(r, {{target}}, in, call);
  // A stop finishes the calls that have arrived, so it takes no more. A group then asks its next member. The caller of
  // a durable engine tries again after `wrong_recipient`, and so waits for the engine's return.
  if ((r.is_stopping() || r.engines.is_leaving(target)) && m.kind == message_kind::ask && !m.stream &&
      in.peer != r.self() && call && call->header.kind == call_kind::call)
    return reject(r, in,
                  {engine->is_durable ? errc::wrong_recipient : errc::engine_down,
                   r.is_stopping() ? "its node is stopping" : "the engine is stopping"});
  const bool is_for_actors = m.protocol.name == actors_protocol().name;
  const auto room = is_for_actors ? charge_actors_message(r, target, in, call)
                                  : charge(r, {target}, in, call && call->has_deadline());
  if (!room) return turn_away(r, in, room.error(), room.code());
  const bool is_piece_for_program = engine->takes_pieces && call && call->header.kind == call_kind::piece;
  const bool keeps_header = engine->reads_call_headers || is_piece_for_program ||
                            (engine->is_in_program && call && is_plain_call(call->header));
  if (!keeps_header && !strip_header(r, in, call)) return;
  const bool has_ended = engine->is_durable && engine->protocols.empty() && !engine->engine; // its marks still count
  if (!has_ended && !is_piece_for_program && (!engine->reads_call_headers || !is_for_actors))
    if (const auto spoken = negotiate(engine->protocols, m.protocol); !spoken)
      return turn_away(r, in, spoken.error(), spoken.code());
  if (engine->is_durable) {
    const auto host = r.known.host_of(m.source);
    in.sender_node = r.known.account_of(host ? host : m.source);
  }
  note_hop(r, in, target);
  // A durable engine keeps its idempotency keys itself. The router knows only those that Hanse 0.3 has stored.
  if (m.idempotency_key() && (!engine->is_durable || r.idempotent.knows(m)))
    return to_engine_once(r, std::move(in), decided.admitted());
  r.scope.trace(m, "deliver");
  r.scope.deliver(engine->gateway, std::move(in), decided.admitted());
}

/// Returns the engine whose turn it is, among those that serve the domain and admit the caller.
static expected<identity> choose_member(router_parts& r, const inbound& in, const reading& call) {
  const auto& m = in.message;
  party stranger;
  auto serving = serving_engine(r, m, [&](const engine_entry& e) {
    auto decided = check_access(r, e, in, call);
    if (decided.stranger.id) stranger = decided.stranger;
    return decided;
  });
  if (!serving && stranger.id) r.scope.observer.refused_stranger(m.destination, stranger);
  if (!serving) return serving;
  if (m.idempotency_key()) // the sender's group table has not seen it if this node serves the domain itself
    return error{errc::constraint, "an idempotency key is for one engine: a domain may choose another one"};
  if (r.is_stopping() && m.kind == message_kind::ask) // its sender tries another member
    return error{errc::engine_down, "the member's node is stopping"};
  r.engines.next_turn(m.destination);
  return serving;
}

/// Refuses what an engine's rules forbid, before the node stores anything for it.
static verdict check_access(const router_parts& r, const engine_entry& engine, const inbound& in, const reading& call) {
  const auto& m = in.message;
  auto rules = gate_of(r, engine);
  // A peer of the own system proves its secret in a session. So anybody may ask whether this node has sessions.
  if (r.has_sessions() && call && call->header.kind == call_kind::probe && call->header.handler == asks_for_session &&
      m.protocol.name == actors_protocol().name && engine.reads_call_headers && !engine.is_durable)
    rules.access = nullptr;
  return rules.decide_at_node([&] {
    auto v = visit_of(m, in.peer, call);
    v.are_domains_loading = r.are_domains_loading;
    v.is_awaited = v.what == purpose::send_piece &&
                   (m.protocol.name == actors_protocol().name || m.protocol == plain_answers_protocol()) &&
                   (r.requests.awaits(engine.id, m.source) || r.requests.awaits(engine.id, in.peer));
    return v;
  });
}

/// Handles a request with an idempotency key. The first one goes to its engine as soon as its record is durable.
/// Repetitions get the same answer.
static void to_engine_once(router_parts& r, inbound in, const admission& pass) {
  const auto& m = in.message;
  const auto take = [&] { return r.idempotent.take(m, r.now(), r.known.account_of(in.peer)); };
  auto known = take();
  if (known.code() == errc::queue_full) {
    for (auto& old : r.idempotent.make_room(m.source, r.scope.expiry_ms())) r.scope.write(std::move(old));
    known = take();
  }
  if (known && known->is_first) {
    std::vector<record> change;
    change.push_back(std::move(*known->change));
    return save(r, std::move(change), [&r, pass, in = std::move(in)]() mutable {
      const auto* engine = r.engines.find(in.message.destination);
      if (!engine) return reject(r, in, {errc::engine_down, "the engine has ended"});
      r.scope.trace(in.message, "deliver");
      r.scope.deliver(engine->gateway, std::move(in), pass);
    });
  }
  if (in.delivery) streaming::handled(r, *in.delivery, errc::none);
  if (!known) return sending::send(r, refusal_of(m.destination, m, known.error()));
  if (!known->answer) return; // it follows with the answer to the first one
  auto p = reply_to(m.destination, m, known->answer->body);
  p.message.kind = known->answer->kind;
  p.reliable = m.stream.has_value();
  sending::send(r, std::move(p));
}

static void to_service(router_parts& r, const receiver& service, inbound&& in) {
  const auto& m = in.message;
  const bool is_for_actors = m.destination == r.self() && m.protocol.name == actors_protocol().name;
  const auto call = read_call(m.body.view());
  // Services check the signer themselves, but they get no headers, and so would not learn of the namers. The gateway of
  // the node's references reads headers, and asks the gates behind them.
  visit caller{purpose::use_service, {m.source, in.peer}};
  if (call && !is_for_actors) caller.named = call->header.named;
  const auto decided = gate{.host = r.self(), .is_engine = false}.decide(caller);
  if (!decided) return turn_away(r, in, decided.why, decided.why.code);
  if (m.idempotency_key() && m.destination != r.self())
    return reject(r, in, {errc::constraint, "an idempotency key is for one engine: a topic publishes each repetition"});
  if (call && in.peer == r.self()) in.position = call->header.position;
  if (!is_for_actors && !strip_header(r, in, call)) return;
  if (is_for_actors && is_window_barrier(m, call)) return take_barrier(r, {{r.self(), call->header.target}}, in, call);
  if (const auto room = is_for_actors ? charge_actors_message(r, r.self(), in, call) : ok(); !room)
    return turn_away(r, in, room.error(), room.code());
  r.scope.trace(m, "deliver");
  in.delivery.reset(); // for a service, a reliable message counts as handled when it has been delivered
  in.needs_outcome = is_own_reliable_request(r, in);
  if (const auto* link = r.links.find(in.peer)) in.channel = link->far.channel;
  r.scope.deliver(service, std::move(in), decided.admitted());
}

static void to_node(router_parts& r, inbound&& in) {
  const auto& m = in.message;
  if (const auto* service = r.services.of_protocol(m.protocol.name)) return to_service(r, *service, std::move(in));
  if (m.protocol.name == monitor_protocol().name) return watching::take_monitor(r, in);
  if (m.protocol.name == lookup_protocol().name) return searching::take_lookup(r, in);
  if (m.protocol.name != node_protocol().name)
    return reject(r, in, {errc::unsupported_protocol, "no service of this node speaks " + m.protocol.name});
  if (m.protocol.major != node_protocol().major)
    return reject(r, in, {errc::unsupported_version, "this node speaks " + to_string(node_protocol())});
  if (m.kind == message_kind::tell && m.body.empty()) return; // see start_notices.hpp
  if (lost_calls::take_note(r, in) || take_refusal_note(r, in)) return;
  msgpack_reader request{split_call(m.body.view()).arguments};
  request.array_exactly(1);
  const bool is_ping = request.text(8) == "ping";
  if (!request.finish() || !is_ping) return reject(r, in, {errc::schema_mismatch, "a node answers [\"ping\"]"});
  if (m.kind == message_kind::ask) sending::send(r, reply_to(r.self(), m, shared_bytes{encode_array("pong")}));
}

// --- the backlog of a busy receiver ---

/// Such a request has no stream if it stays on this node.
static bool is_own_reliable_request(router_parts& r, const inbound& in) {
  if (in.peer != r.self() || in.message.kind != message_kind::ask) return false;
  const auto* own = r.requests.get(in.message.id);
  return own && own->reliable;
}

static expected<unit> charge(router_parts& r, const actor_address& to, inbound& in, bool has_deadline) {
  const auto& m = in.message;
  const auto now = r.now();
  in.needs_outcome = in.delivery.has_value();
  if (m.kind == message_kind::ask) {
    in.needs_outcome |= is_own_reliable_request(r, in) || (!to.ref && m.destination != to.at);
    // The time counts from now, because links do not correct small differences between clocks.
    if (has_deadline)
      in.deadline_ms = std::min(now + m.ttl_ms, m.expires_ms() + static_cast<time_ms>(clock_difference_min_ms));
  }
  return r.backlogs.charge(to, in, r.known.account_of(in.peer), in.peer == r.self(), now);
}

/// Charges a message of actors_protocol, unless the node deals with it at once. Pieces have a quota of their own.
static expected<unit> charge_actors_message(router_parts& r, const identity& at, inbound& in, const reading& call) {
  const auto kind = call ? call->header.kind : call_kind::call;
  if (kind == call_kind::probe || (kind >= call_kind::hold && kind <= call_kind::piece)) return ok();
  const bool has_deadline = call && call->has_deadline();
  if (at != r.self()) return charge(r, {at}, in, has_deadline);
  return call && call->header.target ? charge(r, {at, call->header.target}, in, has_deadline) : ok();
}

/// Whether the message is a barrier of send_windows.hpp.
static bool is_window_barrier(const envelope& e, const reading& call) {
  return call && call->header.kind == call_kind::barrier && !call->header.sender && e.kind == message_kind::ask &&
         !e.stream && e.protocol.name == actors_protocol().name;
}

static void answer_barrier(router_parts& r, const inbound& barrier) {
  const auto& m = barrier.message;
  const auto& source = r.known.domain(m.destination) ? r.self() : m.destination; // a domain has no key here
  sending::send(r, reply_to(source, m, shared_bytes{encode_array(r.backlogs.window_bytes())}));
}

/// A peer learns only whether its own messages are handled.
static void take_barrier(router_parts& r, const std::vector<actor_address>& to, const inbound& in,
                         const reading& call) {
  const bool waits = call->header.handler != asks_for_window_size;
  const auto is_kept = waits ? r.backlogs.keep_barrier(to, in, r.now()) : false;
  if (!is_kept) return reject(r, in, is_kept.error());
  if (!*is_kept) answer_barrier(r, in);
}

void answer_barriers(router_parts& r) {
  for (const auto& barrier : r.backlogs.take_passed_barriers(r.now())) answer_barrier(r, barrier);
}

// --- refusals ---

/// Prepares a message for a receiver that does not read call headers. Returns false if it was refused.
static bool strip_header(router_parts& r, inbound& in, const reading& call) {
  const auto removed = call ? remove_header(in.message, *call) : call.error();
  if (!removed) turn_away(r, in, removed.error(), removed.code());
  return removed.has_value();
}

/// Rejects a message that its stream may have delivered. The stream then waits for a `result`.
static void turn_away(router_parts& r, const inbound& in, const error& why, errc result) {
  if (in.delivery) streaming::handled(r, *in.delivery, result);
  reject(r, in, why);
}

/// Lets both nodes know that access control has refused a message. Its sender may never learn that, because the message
/// is one-way, or is repeated for days. The note is ["refused", destination].
static void report_refusal(router_parts& r, const inbound& in, const error& why) {
  const auto& destination = in.message.destination;
  if (in.peer == r.self()) return;
  r.scope.observer.refused_access(r.self(), in.peer, destination, why);
  if (!r.links.contains(in.peer) || r.refusal_notes.take_for(r.known.account_of(in.peer), r.now()) != 0) return;
  auto note = note_to(r.self(), in.peer, node_protocol(), shared_bytes{encode_array("refused", destination)});
  note.next_hop = in.peer;
  note.dials = false;
  sending::send(r, std::move(note));
}

static bool take_refusal_note(router_parts& r, const inbound& in) {
  if (in.message.kind != message_kind::tell || in.message.source != in.peer) return false;
  msgpack_reader body{in.message.body.view()};
  body.array_exactly(2);
  const bool is_note = body.text(8) == "refused";
  const auto destination = read_identity(body);
  if (!body.finish() || !is_note) return false;
  const auto* domain = r.known.domain(destination);
  if (domain ? domain->contains(in.peer) || std::ranges::contains(domain->introducers, in.peer)
             : destination == in.peer || r.known.host_of(destination) == in.peer)
    r.scope.observer.refused_access(in.peer, r.self(), destination, {});
  return true;
}

/// A durable engine makes a dead letter of a message that is refused with `permission_denied`. It repeats the message,
/// and holds back the later ones, after `table_full`.
static void turn_stranger_away(router_parts& r, const inbound& in, const reading& call, const verdict& decided) {
  const auto& m = in.message;
  r.scope.observer.refused_stranger(m.destination, decided.stranger);
  const bool is_numbered = call && call->header.position.number != 0 && m.stream;
  const bool prepares_call = call && (call->header.kind == call_kind::piece || call->header.kind == call_kind::probe);
  const bool can_wait = is_numbered || ((m.stream || prepares_call) && is_durable(r.known.adverts(), m.source));
  const auto why = can_wait ? error{errc::table_full, "the message waits, because " + decided.why.detail} : decided.why;
  if (can_wait) report_refusal(r, in, decided.why);
  turn_away(r, in, why, why.code);
}

void reject(router_parts& r, const inbound& in, const error& why) {
  const auto& e = in.message;
  r.scope.observer.dropped(&e, why);
  if (why.code == errc::permission_denied && e.destination != r.self()) report_refusal(r, in, why);
  if (in.peer != r.self() && (r.watchers.is_released(e.destination) || is_deleted(r.known.adverts(), e.destination)))
    r.lookup.redirect(in.peer, e.destination);
  // Only a sender that waits is told. A reliable message that may be accepted later is repeated by its stream.
  const bool is_temporary = why.code == errc::not_hosted || why.code == errc::expired || why.code == errc::clock_skew;
  if (e.stream ? is_temporary : e.kind != message_kind::ask) return;
  auto refusal = refusal_of(r.self(), e, why);
  if (in.peer != r.self()) { // it goes back on the link and causes no dial, because nobody has verified the addresses
    refusal.next_hop = in.peer;
    refusal.dials = false;
  }
  sending::send(r, std::move(refusal));
}

} // namespace hanse::internal::receiving
