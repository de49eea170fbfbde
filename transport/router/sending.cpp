// The way of a message that this node sends. waiting.md lists the places at which it may wait.
//
//   take_posts     what must go first: earlier reliable messages, or the policy of a topic
//   send_or_hold   waits while its receiver is busy
//   send           gets its id; waits for a lease of ids
//   admit          is checked; goes to the group table or its stream, which return with copies
//   resolve        goes to an engine here, or gets its route; waits if its destination is unknown
//   hand_over      goes to a carrier or a link; the pool keeps it while the node is dialled
#include "hanse/transport/router/internal/steps.hpp"

#include "hanse/protocols/routing/callee_end.hpp"
#include "hanse/protocols/routing/internal/value_write.hpp"
#include "hanse/protocols/topics/topic_body.hpp"
#include "hanse/protocols/topics/topics.hpp"
#include "hanse/protocols/unicast/unicast_control.hpp"

namespace hanse::internal::sending {

constexpr std::size_t small_answer_max = 1024; ///< bytes; a fault about it would not be smaller

static void repeat_answer(router_parts& r, const post& p);
static void send_by_topic_policy(router_parts& r, const identity& topic, std::vector<post> posts);
static void send_counted(router_parts& r, post&& p);
static bool send_burst(router_parts& r, post& p);
static void refuse_for_removed(router_parts& r, const post& p);
static void admit(router_parts& r, post&& p);
static expected<unit> check_post(const envelope& e);
static account asker_of(const router_parts& r, const post& p);
static account account_of_receiver(const router_parts& r, const identity& destination);
static bool expect_outcome(router_parts& r, post& p, const account& charged);
static bool is_handed_over(router_parts& r, const envelope& e);
static void name_causes(const router_parts& r, post& p);
static void enter_stream(router_parts& r, envelope&& e, const account& asker, const account& charged);
static void start_group(router_parts& r, post p);
static bool deliver_here(router_parts& r, envelope& e);
static bool waits_for_route(router_parts& r, const envelope& e, const expected<route>& decided, time_ms since_ms);
static void forward(router_parts& r, envelope&& e, const route& way);
static void hand_over(router_parts& r, envelope&& e, const route& way);
static link_batch& batch_for(router_parts& r, const identity& node, const envelope& e);
static const key_pair* prepare_to_leave(router_parts& r, const identity& node, envelope& e, bool by_carrier);
static outbound& add_outbound(std::vector<outbound>& batch, envelope&& e, const key_pair& signer, time_ms now);

// --- what must go first ---

void take_posts(router_parts& r, std::vector<post> posts) {
  const bool has_topic_policy = r.known.options().policies.topic.order != nullptr;
  std::map<identity, std::vector<post>> by_topic;
  for (auto& p : posts) {
    if (!r.idempotent.empty()) repeat_answer(r, p);
    const auto& e = p.message;
    const bool has_policy =
        has_topic_policy && e.source == r.self() && p.count == 1 && e.protocol.name == topics_protocol_name;
    if (p.withdraws) {
      // This is no message. It comes among them so that it takes back only the calls that were posted before it.
      outcomes::give_up_calls_to(r, e.destination, "its node cannot be reached");
    } else if (r.flow.key_of_lingering(e.source) && !r.departed.key_of(e.source)) {
      // An engine that was removed must be silent. Its key is only kept for the messages that wait already.
      refuse_for_removed(r, p);
    } else if (p.follows_reliable && r.waiting.has_capacity_behind_streams()) {
      // It takes no stream, so it would overtake the reliable messages to that node and its engines.
      const auto leads_there = [&r, node = e.destination](const identity&, const identity& to) {
        return to == node || r.known.host_of(to) == node;
      };
      streaming::after_streams(r, leads_there, [&r, p] { send_or_hold(r, post{p}); });
    } else if (const auto topic = has_policy ? topic_of_body(e.body.view()) : identity{}) {
      // A policy orders the nodes of a topic, so it must see all of them at once.
      by_topic[topic].push_back(std::move(p));
    } else {
      send_or_hold(r, std::move(p));
    }
  }
  for (auto& [topic, some] : by_topic) send_by_topic_policy(r, topic, std::move(some));
}

/// Sends an engine's answer to a request with an idempotency key to all repetitions, too.
static void repeat_answer(router_parts& r, const post& p) {
  if (p.message.kind != message_kind::reply && p.message.kind != message_kind::fault) return;
  auto [others, change] = r.idempotent.answered(p.message);
  if (change) r.scope.write(std::move(*change));
  for (const auto id : others) {
    auto again = p;
    again.message.in_reply_to = id;
    send(r, std::move(again));
  }
}

/// Sends the messages of a topic's protocols to their nodes in the order of the policy, and drops those to the nodes
/// that it excludes. The protocols take these for unreachable.
static void send_by_topic_policy(router_parts& r, const identity& topic, std::vector<post> posts) {
  const auto& first = posts.front().message;
  route_request request{topic, first.routing, first.transport, 0, r.now(), first.ttl_ms, first.body.size()};
  std::vector<identity> nodes;
  std::map<identity, std::vector<post>> by_node;
  for (auto& p : posts) {
    const auto [some, is_new] = by_node.try_emplace(p.message.destination);
    if (is_new) nodes.push_back(some->first);
    some->second.push_back(std::move(p));
  }
  request.topic_nodes = nodes;
  if (const auto decided = r.known.decide(request))
    for (const auto& member : decided->members)
      for (auto& p : std::exchange(by_node[member.destination], {})) send(r, std::move(p));
  const error excluded{errc::constraint, "excluded by the routing policy " + r.known.options().policies.topic.name};
  for (auto& [node, rest] : by_node)
    for (auto& p : rest) {
      const auto usual = r.known.route_of(p.message); // the policy is not to blame if there is no route at all
      outcomes::drop_post(r, std::move(p), usual ? excluded : usual.error());
    }
}

// --- flow control ---

void send_or_hold(router_parts& r, post&& p) {
  if (r.flow.holds_any()) send_held(r, r.flow.take_along(p, r.now()));
  if (!r.flow.must_wait(p)) return send_counted(r, std::move(p));
  if (const auto held = r.flow.hold(p, r.now()); !held) outcomes::drop_post(r, std::move(p), held.error());
}

void send_held(router_parts& r, std::vector<post> posts) {
  for (auto& p : posts) send_counted(r, std::move(p));
}

/// Takes one at a time, because each that is counted may fill the window again.
static void send_released(router_parts& r, const window_receiver& to) {
  while (auto p = r.flow.next(to, r.now())) send_counted(r, *std::move(p));
}

void follow_barriers(router_parts& r) {
  for (const auto& a : std::exchange(r.scope.own_answers, {})) send_released(r, r.flow.settle(a));
}

void tend_windows(router_parts& r) {
  auto [expired, stalled] = r.flow.tend(r.now());
  for (auto& p : expired)
    outcomes::drop_post(r, std::move(p), {errc::timed_out, "it has waited too long for a busy engine"});
  for (auto& [to, barrier] : stalled) {
    if (barrier) send(r, *std::move(barrier));
    send_released(r, to);
  }
}

static void send_counted(router_parts& r, post&& p) {
  auto barrier = r.flow.count(p);
  if (p.count == 1)
    send(r, std::move(p));
  else if (!send_burst(r, p))
    for (auto& one : singles_of(std::move(p))) send(r, std::move(one));
  if (barrier) send(r, *std::move(barrier));
}

/// A short cut: sends a burst to an engine on a linked node, with one lookup for all messages. Returns false if
/// anything is unusual, so that each message takes the whole way.
static bool send_burst(router_parts& r, post& p) {
  auto& e = p.message;
  if (!key_of(r, e.source) || e.destination == r.self() || is_here(r, e) || r.known.domain(e.destination)) return false;
  const auto decided = r.known.route_of(e);
  if (!decided || decided->what != route::kind::remote || !decided->by.carrier.empty() ||
      !r.links.contains(decided->next_hop))
    return false;
  if (!reads_call_headers(r.known.adverts(), decided->next_hop) && has_call_header(e, p.count)) return false;
  const auto first = r.ids.next(r.scope.now_us, p.count);
  if (!first) return false;
  e.id = *first;
  e.sent_ms = r.now();
  if (!check_post(e)) return false;
  hand_to_link(r, decided->next_hop, std::move(e), true, p.count);
  return true;
}

// --- the id ---

void send(router_parts& r, post&& p) {
  const auto& source = p.message.source;
  const bool lacks_streams = p.reliable && source != r.self() && !r.engines.contains(source); // they end with it
  if (!key_of(r, source) || lacks_streams) return refuse_for_removed(r, p);
  if (const auto id = r.ids.next(r.scope.now_us)) {
    p.message.id = *id;
    return admit(r, std::move(p));
  }
  if (r.waiting.hold_for_id(p)) return;
  r.scope.observer.dropped(&p.message, errc::queue_full);
  outcomes::fail_post(r, p, {errc::queue_full, "the node has no ids yet"});
}

static void refuse_for_removed(router_parts& r, const post& p) {
  const auto& e = p.message;
  r.scope.observer.dropped(&e, errc::not_hosted);
  // A removed engine must be silent, so the node tells the caller that waits for its answer. The stream of a reliable
  // request has done so.
  const bool is_answer = e.kind == message_kind::reply || (e.kind == message_kind::fault && !is_working_notice(e));
  if (is_answer && !p.reliable) {
    post instead;
    instead.message = e;
    instead.message.source = r.self();
    instead.message.kind = message_kind::fault;
    instead.message.body = shared_bytes{encode(fault_of(engine_removed()))};
    send(r, std::move(instead));
  }
  outcomes::fail_post(r, p, {errc::engine_down, "the sending engine is not on this node"});
}

// --- checks, groups and streams ---

/// Whether this node's engine for a domain may lack the message's handler, and another member is to be preferred.
static bool has_newer_member(router_parts& r, const post& p) {
  const auto& e = p.message;
  if (const auto* sender = r.engines.find(e.source); p.reliable && sender && sender->is_durable)
    return false; // only its own node can take such a message
  if (!r.known.domain(e.destination) || !r.known.is_older(r.self(), e.protocol)) return false;
  const auto decided = r.known.decide({e.destination, e.routing, e.transport, e.id, 0, e.ttl_ms, 0, {}, e.protocol});
  return decided && (decided->members.empty() ? *decided : decided->members.front()).what != route::kind::local;
}

/// A message to several receivers ends here, and each of its copies comes again with `group` set, and with `next_hop`
/// if the group has chosen a node.
static void admit(router_parts& r, post&& p) {
  auto& e = p.message;
  e.sent_ms = r.now();
  r.known.consult(p.next_hop ? p.next_hop : e.destination);
  if (p.traced && !e.trace) r.random.fill(e.trace.bytes);
  if (const auto fine = check_post(e); !fine) {
    r.scope.observer.dropped(&e, fine.error());
    return outcomes::fail_post(r, p, fine.error());
  }
  if (e.kind == message_kind::ask && e.protocol == value_write_protocol()) { // it never leaves this node
    if (!r.services.of_protocol(e.protocol.name))
      return outcomes::fail_post(r, p, {errc::unreachable, "this node has not started its domains"});
    e.destination = r.self();
  }
  // A domain that is served here takes its message at once, unless a key or its version must choose the member.
  const bool spreads = e.destination.kind() == identity_kind::composite || r.known.domain(e.destination);
  if (!p.group && !p.next_hop && spreads && (!is_here(r, e) || e.routing.key != 0 || has_newer_member(r, p)))
    return start_group(r, std::move(p));
  e.routing.key = 0;                                              // it does not travel
  if (p.group && !r.groups.sent(p.group, p.member, e.id)) return; // the group has ended while this waited for an id
  const auto asker = asker_of(r, p);
  const auto charged = p.reliable && !asker.node ? account_of_receiver(r, e.destination) : asker;
  if ((p.reply_to || p.group) && !expect_outcome(r, p, charged)) {
    r.scope.drop(errc::queue_full);
    return outcomes::fail_post(r, p, {errc::queue_full, "too many requests wait for answers"});
  }
  if (e.trace) r.scope.observer.traced_post(p);
  if (p.next_hop) return send_to_node(r, p.next_hop, std::move(e), p.dials);
  if (!p.reliable || is_handed_over(r, e)) return resolve(r, std::move(e), r.now());
  if (!p.causes.empty()) name_causes(r, p);
  enter_stream(r, std::move(e), asker, charged);
}

/// Checks a message from a program. The receiver would refuse a whole batch for one bad message.
static expected<unit> check_post(const envelope& e) {
  if (!e.destination) return error{errc::bad_value, "a message needs a destination"};
  if (!is_protocol_name(e.protocol.name))
    return error{errc::unsupported_protocol, "no protocol: declare the interface's with HANSE_PROTOCOL"};
  return check(e);
}

/// Returns the other node that a reliable answer is for. It is charged, because it has caused the answer.
static account asker_of(const router_parts& r, const post& p) {
  const auto& e = p.message;
  if (!p.reliable || e.kind == message_kind::ask) return {};
  if (e.kind == message_kind::tell) {
    if (e.protocol.name != actors_protocol().name) return {};
    const auto call = read_call(e.body.view());
    if (!call || !is_stored_answer(e, call->header)) return {};
  }
  const auto host = r.known.host_of(e.destination);
  return host == r.self() ? account{} : r.known.account_of(host ? host : e.destination);
}

/// Each engine of this node has an account of its own. All unknown destinations share one.
static account account_of_receiver(const router_parts& r, const identity& destination) {
  const auto host = r.known.host_of(destination);
  if (!host) return {r.self()};
  return host == r.self() ? account{destination, true} : r.known.account_of(host);
}

/// Notes that the sender waits for an outcome. Returns false, with `p` unchanged, if there is no room for that.
static bool expect_outcome(router_parts& r, post& p, const account& charged) {
  const auto& e = p.message;
  // A post that its sender repeats anyway leaves room for those that nobody would repeat.
  if (r.requests.is_full() ||
      (p.is_repeated && !fits_share(r.scope.limits.requests.size(), r.requests.size(), 0, 1, false)) ||
      (charged.node && !r.requests.has_share(charged)))
    return false;
  const bool is_ask = e.kind == message_kind::ask;
  pending_request request;
  request.token = p.token;
  request.charged = charged.node;
  request.reply_to = std::move(p.reply_to);
  request.source = e.source;
  request.destination = e.destination;
  request.expires_ms = e.expires_ms();
  request.acknowledgement = !is_ask;
  request.is_patient = p.is_patient;
  if (e.transport.patient && is_ask) {
    request.patience_ms = e.ttl_ms;
    if (p.reliable && !p.next_hop) request.expires_ms = e.sent_ms + r.streams.ttl_for(e, r.now());
  }
  request.delays_stop = p.delays_stop;
  request.ends_with_link = p.ends_with_link;
  request.hedged = p.hedged;
  request.is_plain_call = lost_calls::is_plain_call(p);
  request.transport = e.transport;
  request.trace = e.trace;
  request.parent_span = p.parent_span;
  request.reliable = p.reliable;
  request.group = p.group;
  request.member = p.member;
  request.any_at_node = static_cast<bool>(p.next_hop);
  if (const auto* engine = r.engines.find(e.source); engine && is_ask && engine->access)
    request.answered_by = p.next_hop ? p.next_hop : e.destination;
  if (!p.group && !p.reliable && is_ask) request.retry = e; // groups and streams repeat their messages themselves
  r.requests.add(e.id, std::move(request));
  return true;
}

/// Whether a reliable message stays on this node, and no earlier one is still on its way here. Otherwise it needs a
/// stream, even from this node to itself. So does a message to a durable engine, which is only handled by its commit.
static bool is_handed_over(router_parts& r, const envelope& e) {
  if (e.destination == r.self()) return true;
  if (!is_here(r, e)) return false;
  const auto* engine = r.engines.find(e.destination);
  return !engine || (!engine->is_durable && r.streams.pass_context(e.source, e.destination, r.now()));
}

/// Only durable engines keep the marks by which a lasting cause is recognised. An unknown engine may be one.
static void name_causes(const router_parts& r, post& p) {
  const auto& adverts = r.known.adverts();
  const auto may_be_durable = [&](const identity& id) {
    return adverts.engine(id) ? is_durable(adverts, id) : !adverts.node(id) && !r.known.domain(id);
  };
  const bool is_for_durable = may_be_durable(p.message.destination);
  std::vector<causal_dep> deps;
  std::vector<lasting_cause> unnamed;
  for (const auto& cause : p.causes)
    if (is_for_durable && may_be_durable(cause.destination))
      deps.push_back(cause.as_dep(r.now()));
    else
      unnamed.push_back(cause);
  if (!deps.empty()) p.message.stream.emplace().deps = std::move(deps);
  const auto* sender = unnamed.empty() ? nullptr : r.engines.find(p.message.source);
  if (sender && sender->on_unnamed_causes) sender->on_unnamed_causes(unnamed);
}

/// The stream passes each copy that it transmits to `resolve`.
static void enter_stream(router_parts& r, envelope&& e, const account& asker, const account& charged) {
  streaming::note_stream(r, e.source, e);
  const auto id = e.id;
  const bool is_only_copy = asker.node && e.kind != message_kind::tell && !r.requests.get(id);
  auto instead = is_only_copy ? std::optional{e} : std::nullopt;
  // A program may go on sending for ever. If it waits for the outcome, it learns that the stop has cut it off.
  if (e.kind != message_kind::tell || (!r.requests.get(id) && !r.stop.is_extended(r.now()))) await_at_stop(r, e);
  unicast_effects effects;
  const auto taken = r.streams.send(std::move(e), r.now(), effects, asker, charged);
  streaming::perform(r, std::move(effects));
  if (taken) return;
  r.stop.failed(id);
  r.scope.drop(taken.error());
  outcomes::settle(r, id, failed(0, fault_of(taken.error())));
  if (!instead) return;
  post once; // an answer that no stream takes goes without one, or else the caller would wait for its timeout
  once.message = *std::move(instead);
  if (once.message.body.size() > small_answer_max) {
    once.message.kind = message_kind::fault;
    once.message.body = shared_bytes{encode(lost_answer(taken.error()))};
  }
  send(r, std::move(once));
}

static void start_group(router_parts& r, post p) {
  if (p.message.trace) r.scope.observer.traced_post(p);
  const bool is_to_domain = r.known.domain(p.message.destination) != nullptr;
  const auto* sender = r.engines.find(p.message.source);
  const bool is_durable_send = p.reliable && sender && sender->is_durable;
  // A domain that a group owns has the group's identity. Only a node that runs domains can look for it.
  const bool is_unknown_group = p.message.destination.kind() == identity_kind::composite &&
                                !r.known.options().groups.contains(p.message.destination);
  const bool awaits_domain =
      is_unknown_group && !is_to_domain && !is_durable_send && r.services.of_protocol(value_write_protocol().name);
  // The members of a group must give equal answers, whichever version they run. The one member of a domain gets the
  // header, but must not depend on it: the pieces of a large message would go to different members. A header
  // with a lineage stays in any case, because the members' gates need it.
  const bool keeps_header = is_to_domain || awaits_domain || has_lineage(p.message);
  auto body = p.message.body;
  auto started = remove_call_header(p.message);
  if (!started)
    started = error{
        started.code(),
        "a group or domain takes only calls that fit one message, through a handle that was made with their interface"};
  if (keeps_header) p.message.body = std::move(body);
  if (is_to_domain && is_durable_send)
    started =
        error{errc::constraint, "a durable engine repeats its reliable messages after a crash, so it must send "
                                "them to one engine, not to a domain; name an engine, or pass {.reliable = false}"};
  if (started) started = r.groups.start(p, awaits_domain);
  if (started) return send_copies(r);
  r.scope.observer.dropped(&p.message, started.error());
  outcomes::fail_post(r, p, started.error());
}

/// Removes a copy from every place at which it may wait for a link.
static void take_back(router_parts& r, message_id id, const pending_request& request) {
  const auto is_copy = [id](const outbound& m) { return m.message.id == id; };
  auto& batches = r.scope.out.to_links;
  for (auto batch = batches.begin(); batch != batches.end();) {
    const bool has_emptied = std::erase_if(batch->messages, is_copy) != 0 && batch->messages.empty();
    batch = has_emptied ? batches.erase(batch) : std::next(batch);
  }
  r.connections.withdraw(request.handed_to, id);
  if (!request.reliable) return;
  const error why{errc::cancelled, "it has not left, and another member may get it"};
  with_streams(r, [&](auto& fx) { r.streams.give_up(request.source, request.destination, id, why, r.now(), fx); });
}

/// Each copy begins the way again, with an id of its own.
void send_copies(router_parts& r) {
  for (const auto& [id, request] : r.groups.take_withdrawals()) take_back(r, id, request);
  while (auto copy = r.groups.next_copy()) {
    const auto& e = copy->message;
    const bool stays_here = !copy->next_hop && r.known.domain(e.destination);
    if (stays_here && !is_here(r, e)) { // this node is a member, but no engine serves the domain
      const auto served = serving_engine(r, e);
      outcomes::fail_post(r, *copy, served ? error{errc::engine_down} : served.error());
    } else if (stays_here || e.kind != message_kind::tell || copy->reliable) { // no window is for these
      send(r, *std::move(copy));
    } else {
      // A copy that has to wait has found its member. It leaves the table of groups, which all domains share.
      if (r.flow.must_wait(*copy)) r.groups.ended(std::exchange(copy->group, 0), copy->member, {});
      send_or_hold(r, *std::move(copy));
    }
  }
}

// --- the route ---

void resolve(router_parts& r, envelope&& e, time_ms since_ms) {
  if (deliver_here(r, e)) return;
  const auto decided = r.known.route_of(e);
  if (decided && decided->what != route::kind::local) return forward(r, std::move(e), *decided);
  if (const auto& answer_for = r.known.options().answer_for_deleted;
      answer_for && is_deleted(r.known.adverts(), e.destination))
    if (auto answer = answer_for(e))
      return receiving::dispatch(r, inbound{*std::move(answer), nullptr, std::nullopt, r.self()});
  if (waits_for_route(r, e, decided, since_ms)) {
    if (!r.waiting.hold_for_route(e, since_ms))
      outcomes::refuse(r, e, {errc::queue_full, "too many messages wait for a route"});
    return;
  }
  if (decided) // its advert names this node, but it is not here
    return outcomes::refuse(r, e, {errc::engine_down, "the engine is not running"});
  outcomes::refuse(r, e, decided.error());
  // A handle learns of an end through its watch. The watch would miss this end if the engine has already restarted.
  if (decided.code() == errc::engine_down && r.ends_at_loss() && e.stream && !is_durable(r.known.adverts(), e.source))
    with_monitors(r, [&](auto& fx) { r.watched.engine_is_down(e.destination, decided.error(), {}, fx); });
}

/// Deals with the message if its destination is on this node. Returns whether it did.
static bool deliver_here(router_parts& r, envelope& e) {
  if (e.destination != r.self() && !is_here(r, e)) return false;
  const bool is_for_engine = r.engines.contains(e.destination);
  const auto id = e.id;
  // A service knows no streams, so it would take each copy.
  if (e.stream && !is_for_engine && r.services.claimant(e)) {
    if (r.requests.get(id))
      outcomes::give_up(r, id, {errc::no_route, "its destination was not known here yet; send it again"});
    return true;
  }
  const auto* request = r.requests.delivered_locally(id, r.self(), !is_for_engine && e.destination != r.self());
  const bool acknowledge = request && e.kind != message_kind::ask && request->acknowledgement;
  if (e.stream && is_for_engine) { // it has moved here, or must get an earlier message first
    receiving::screen(r, inbound{std::move(e), nullptr, std::nullopt, r.self()});
    return true;
  }
  receiving::dispatch(r, inbound{std::move(e), nullptr, std::nullopt, r.self()});
  if (acknowledge) { // this does nothing if the dispatch has ended the request
    answer done;
    done.acknowledged = true;
    outcomes::settle(r, id, std::move(done));
  }
  return true;
}

/// Whether it is likely that the route appears by itself. `decided` is an error, or names this node.
static bool may_get_route(const router_parts& r, const envelope& e, const expected<route>& decided) {
  const auto& to = e.destination;
  if (decided) return is_expected(r, to) || r.watchers.is_released(to); // it is starting, or has just moved away
  switch (decided.code()) {
  case errc::no_route: // its advert may be on its way
    return true;
  case errc::no_address:
  case errc::permission_denied: // a caller that cannot be dialled dials again
    return e.kind == message_kind::reply && !e.stream;
  case errc::engine_down: // the advert of an end may be older than a new handle, whose watch will tell
    return r.ends_at_loss() && r.watched.is_watched(to);
  default:
    return false;
  }
}

/// Begins a lookup if one may help. The message waits for that, and until route_patience_ms after `since_ms`.
static bool waits_for_route(router_parts& r, const envelope& e, const expected<route>& decided, time_ms since_ms) {
  const bool is_patient = may_get_route(r, e, decided) && r.now() < since_ms + route_patience_ms;
  const bool is_sought = !decided && searching::is_sought(r, e, decided.error(), since_ms); // this begins the lookup
  if (!is_patient && !is_sought) return false;
  // A probe asks an engine that this node may never hear of, and is repeated until its answer no longer matters.
  if (e.protocol != unicast_protocol()) return true;
  const auto control = decode_unicast_control(e.body.view());
  return !control || !std::holds_alternative<unicast_probe>(*control);
}

/// A reliable message may have ended while it waited.
static void resolve_again(router_parts& r, unrouted_message held) {
  if (!held.message.stream || r.streams.is_under_way(held.message)) resolve(r, std::move(held.message), held.since_ms);
}

void resolve_waiting(router_parts& r) {
  for (auto& held : r.waiting.take_unrouted()) resolve_again(r, std::move(held));
}

void resolve_overdue(router_parts& r) {
  auto overdue = r.waiting.take_overdue(r.now());
  const auto younger = r.waiting.unrouted().size();
  for (auto& held : overdue) resolve_again(r, std::move(held));
  if (r.waiting.unrouted().size() != younger) r.waiting.put_overdue_first(r.now());
}

static void forward(router_parts& r, envelope&& e, const route& way) {
  if (way.what == route::kind::remote) return hand_over(r, std::move(e), way);
  post again; // its destination has become known as a group meanwhile, or its link has closed
  if (const auto* request = r.requests.get(e.id); request && request->group == 0) {
    again.token = request->token; // the group answers the sender
    again.is_patient = request->is_patient;
    again.delays_stop = request->delays_stop;
    again.hedged = request->hedged;
    again.reply_to = r.requests.take(e.id)->reply_to;
  }
  if (e.stream && r.known.domain(e.destination)) { // the stream would repeat it, and each copy would be handled
    const error why{errc::constraint, "its destination is a domain, which has no streams"};
    with_streams(r, [&](auto& fx) { r.streams.give_up(e.source, e.destination, e.id, why, r.now(), fx); });
    e.stream.reset();
    again.reliable = true;
  }
  again.message = std::move(e);
  start_group(r, std::move(again));
}

/// Sends a copy that only `node` may get, over its link or by another way that the message allows.
void send_to_node(router_parts& r, const identity& node, envelope&& e, bool dials) {
  if (!e.transport.datagrams && (e.transport.security == security_kind::encrypted || r.links.contains(node)))
    return hand_to_link(r, node, std::move(e), dials);
  const auto decided = r.known.decide({node, e.routing, e.transport, e.id, 0, e.ttl_ms, e.body.size()});
  if (!decided) return outcomes::refuse(r, e, decided.error());
  if (decided->by.carrier.empty()) return hand_to_link(r, node, std::move(e), dials);
  hand_over(r, std::move(e), *decided);
}

// --- carriers and links ---

static void hand_over(router_parts& r, envelope&& e, const route& way) {
  const auto& scheme = way.by.carrier;
  if (scheme.empty()) return hand_to_link(r, way.next_hop, std::move(e));
  const auto* carrier = r.services.carrier(scheme);
  if (!carrier) return outcomes::refuse(r, e, {errc::no_address, "nothing carries " + scheme});
  if (e.stream && r.known.traits_of(scheme)->delay_ms > 0) // retransmissions would pile up on a slow way
    return outcomes::refuse(r, e, {errc::constraint, "reliable delivery does not wait for a courier"});
  r.scope.trace(e, "send", [&] { return to_short_string(way.next_hop) + " by " + to_string(way.by); });
  const auto* key = prepare_to_leave(r, way.next_hop, e, true);
  if (!key) return;
  auto& batches = r.scope.out.to_carriers;
  auto batch = std::ranges::find_if(batches, [&](const auto& b) { return b.node == way.next_hop && b.by == way.by; });
  if (batch == batches.end()) batch = batches.insert(batch, carrier_batch{*carrier, way.next_hop, way.by, {}});
  add_outbound(batch->messages, std::move(e), *key, r.now()).needs_session = needs_session(r, way.by);
}

void hand_to_link(router_parts& r, const identity& node, envelope&& e, bool dials, std::size_t count) {
  r.scope.trace(e, "send", [&] { return to_short_string(node); });
  const auto* key = prepare_to_leave(r, node, e, false);
  if (!key) return;
  auto& batch = batch_for(r, node, e);
  auto& out = add_outbound(batch.messages, std::move(e), *key, r.now());
  out.count = count;
  out.dials = dials;
  if (!dials) out.node = node;
}

/// Returns this input's batch for a node. If that has no link, linking::dial_for_messages passes it to the pool.
static link_batch& batch_for(router_parts& r, const identity& node, const envelope& e) {
  auto& batches = r.scope.out.to_links;
  for (auto& batch : batches)
    if (batch.node == node) return batch;
  const auto* link = r.links.find(node);
  if (link) linking::note_use(r, *link, e);
  auto& batch = batches.emplace_back();
  batch.node = node;
  if (link) batch.link = link->handle;
  return batch;
}

/// A program without typed handles passes an engine as its identity, in bytes or as text.
/// Puts a message into the form that `node` reads, and counts the copy. Returns the key that signs it, or null if the
/// message was refused. Without a carrier or a link, the copy will wait in the pool.
static const key_pair* prepare_to_leave(router_parts& r, const identity& node, envelope& e, bool by_carrier) {
  const auto* key = key_of(r, e.source);
  if (!key) {
    outcomes::refuse(r, e, {errc::engine_down, "the sending engine is not on this node"});
    return nullptr;
  }
  if (!by_carrier) r.owed.note_leaving(node, e, r.now()); // a carrier may still deliver it after a link has broken
  if (e.kind != message_kind::reply && has_call_header(e) && !reads_call_headers(r.known.adverts(), node)) {
    if (const auto removed = remove_call_header(e); !removed) {
      outcomes::refuse(r, e, removed.error());
      return nullptr;
    }
  }
  if (e.kind == message_kind::fault && !reads_outcomes(r.known.adverts(), node))
    if (const auto fault = decode_fault(e.body.view()); fault && fault->outcome) e.body = shared_bytes{encode(*fault)};
  const auto* link = r.links.find(node);
  const auto* request = link         ? r.requests.copy_sent(e.id, node, link->far.incarnation.id)
                        : by_carrier ? r.requests.copy_sent(e.id, node, std::nullopt)
                                     : r.requests.copy_queued(e.id, node);
  if (!request) return key;
  if (request->group && !link) r.groups.unlinked(request->group, request->member);
  if (e.kind == message_kind::tell && !e.stream) outcomes::settle(r, e.id, answer{}); // its sender will not learn more
  return key;
}

static outbound& add_outbound(std::vector<outbound>& batch, envelope&& e, const key_pair& signer, time_ms now) {
  auto& out = batch.emplace_back();
  out.signer = signer;
  out.posted_ms = now;
  out.is_patient = std::exchange(e.transport.patient, false);
  out.message = std::move(e);
  return out;
}

} // namespace hanse::internal::sending
