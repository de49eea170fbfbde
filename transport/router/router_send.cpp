// How the router sends messages: from a post to a link, a carrier, a local engine, or a fault. See router.hpp.
#include "hanse/crypto/internal/assertions.hpp"
#include "hanse/transport/router/router.hpp"

#include "hanse/protocols/routing/open_calls.hpp"
#include "hanse/protocols/topics/topic_body.hpp"
#include "hanse/protocols/topics/topics.hpp"
#include "hanse/protocols/turn/internal/value_write.hpp"
#include "hanse/protocols/unicast/unicast_control.hpp"

namespace hanse {

namespace {

constexpr std::size_t small_answer_max = 1024; ///< bytes; a fault about it would not be smaller

/// Checks a message from a program. The receiver would refuse a whole batch for one bad message.
expected<unit> check_post(const envelope& e) {
  if (!e.destination) return error{errc::bad_value, "a message needs a destination"};
  if (!is_protocol_name(e.protocol.name))
    return error{errc::unsupported_protocol, "no protocol: declare the interface's with HANSE_PROTOCOL"};
  return check(e);
}

/// A probe asks an engine that this node may never hear of, and is repeated until its answer no longer matters.
bool is_probe(const envelope& e) {
  if (e.protocol != unicast_protocol()) return false;
  const auto control = decode_unicast_control(e.body.view());
  return control && std::holds_alternative<unicast_probe>(*control);
}

/// Returns the account that a reliable message is charged to. Each engine of this node has its own account. All unknown
/// destinations share one.
account account_of_receiver(const directory& known, const identity& self, const identity& destination) {
  const auto host = known.host_of(destination);
  if (!host) return {self};
  return host == self ? account{destination, true} : known.account_of(host);
}

outbound& add_outbound(std::vector<outbound>& batch, envelope&& e, const key_pair& signer, time_ms now) {
  auto& out = batch.emplace_back();
  out.signer = signer;
  out.posted_ms = now;
  out.is_patient = std::exchange(e.transport.patient, false);
  out.message = std::move(e);
  return out;
}

} // namespace

/// The key of the node, or of an engine that is here or has just ended; null for any other source.
const key_pair* router::key_of(const identity& source) const {
  if (source == scope_.self) return &key_;
  if (const auto* engine = engines_.find(source)) return &*engine->key;
  const auto sender = lingering_.find(source);
  return sender != lingering_.end() ? &sender->second.key : key_of_departed(source);
}

const key_pair* router::key_of_departed(const identity& engine) const {
  const auto ended = std::ranges::find(departed_, engine, [](const auto& e) { return e.key.identity(); });
  return ended == departed_.end() ? nullptr : &ended->key;
}

void router::posted(std::vector<post> posts) {
  std::map<identity, std::vector<post>> by_topic;
  for (auto& p : posts) {
    if (!idempotent_.empty()) note_answer(p);
    const auto& e = p.message;
    const bool has_policy =
        topic_policy_.order && e.source == scope_.self && p.count == 1 && e.protocol.name == topics_protocol_name;
    const auto leads_there = [this, node = e.destination](const identity&, const identity& to) {
      return to == node || directory_.host_of(to) == node;
    };
    if (p.withdraws)
      give_up_calls_to(e.destination, "its node cannot be reached");
    else if (lingering_.contains(e.source) && !key_of_departed(e.source))
      refuse_for_removed(p);
    else if (p.follows_reliable && !scope_.limits.unrouted_messages.is_reached_by(delayed_ends_.size()))
      after_streams(leads_there, [this, p] { send_or_hold(post{p}); });
    else if (const auto topic = has_policy ? topic_of_body(e.body.view()) : identity{})
      by_topic[topic].push_back(std::move(p));
    else
      send_or_hold(std::move(p));
  }
  for (auto& [topic, some] : by_topic) post_by_topic_policy(topic, std::move(some));
}

/// Sends the messages of a topic's protocols to their nodes in the order of the policy, and drops those to the nodes
/// that it excludes. The protocols take these for unreachable.
void router::post_by_topic_policy(const identity& topic, std::vector<post> posts) {
  const auto& first = posts.front().message;
  route_request request{topic, first.routing, first.transport, 0, scope_.now(), first.ttl_ms, first.body.size()};
  std::vector<identity> nodes;
  std::map<identity, std::vector<post>> by_node;
  for (auto& p : posts) {
    const auto [some, is_new] = by_node.try_emplace(p.message.destination);
    if (is_new) nodes.push_back(some->first);
    some->second.push_back(std::move(p));
  }
  request.topic_nodes = nodes;
  if (const auto decided = directory_.decide(request))
    for (const auto& member : decided->members)
      for (auto& p : std::exchange(by_node[member.destination], {})) accept(std::move(p));
  for (const auto& [node, rest] : by_node)
    for (const auto& p : rest) {
      const auto usual = directory_.route_of(p.message);
      const auto why =
          usual ? error{errc::constraint, "excluded by the routing policy " + topic_policy_.name} : usual.error();
      scope_.observer.dropped(&p.message, why);
      fail_post(p, why);
    }
}

/// Sends a burst to an engine on another node, with one lookup for all messages. Returns false if that is impossible.
bool router::post_burst(post& p) {
  auto& e = p.message;
  if (!key_of(e.source) || e.destination == scope_.self || is_here(e) || directory_.domain(e.destination)) return false;
  const auto decided = directory_.route_of(e);
  if (!decided || decided->what != route::kind::remote || !decided->by.carrier.empty() ||
      !links_.contains(decided->next_hop))
    return false;
  if (!reads_call_headers(decided->next_hop) && has_call_header(e, p.count)) return false;
  const auto first = clock_.next(scope_.now_us);
  if (!first) return false;
  for (std::size_t i = 1; i < p.count; ++i) // at the same time, ids are consecutive
    if (!clock_.next(scope_.now_us)) return false;
  e.id = *first;
  e.sent_ms = scope_.now();
  if (!check_post(e)) return false;
  hand_to_link(decided->next_hop, std::move(e), true, p.count);
  return true;
}

/// Assigns the message its id. Messages wait until the first lease of ids is durable.
void router::accept(post&& p) {
  const auto& source = p.message.source;
  const bool lacks_streams = p.reliable && source != scope_.self && !engines_.contains(source);
  if (!key_of(source) || lacks_streams) return refuse_for_removed(p);
  if (const auto id = clock_.next(scope_.now_us)) {
    internal::assert_that(*id <= stored_.lease, "a message's id lies within the stored lease");
    p.message.id = *id;
    return admit(std::move(p));
  }
  // Nobody would repeat an answer, so answers may take as many places as there are for requests.
  const bool is_answer = p.message.kind == message_kind::reply || p.message.kind == message_kind::fault;
  const auto& room = is_answer ? scope_.limits.requests : scope_.limits.unrouted_messages;
  if (!room.is_reached_by(without_id_.size())) return without_id_.push_back(std::move(p));
  scope_.observer.dropped(&p.message, errc::queue_full);
  fail_post(p, {errc::queue_full, "the node has no ids yet"});
}

void router::refuse_for_removed(const post& p) {
  scope_.observer.dropped(&p.message, errc::not_hosted);
  answer_for_removed(p);
  fail_post(p, {errc::engine_down, "the sending engine is not on this node"});
}

/// A removed engine must be silent, so the node tells the caller that waits for its answer. The stream of a reliable
/// request has done so.
void router::answer_for_removed(const post& p) {
  const auto& e = p.message;
  const bool is_answer = e.kind == message_kind::reply || (e.kind == message_kind::fault && !is_working_notice(e));
  if (!is_answer || p.reliable) return;
  post instead;
  instead.message = e;
  instead.message.source = scope_.self;
  instead.message.kind = message_kind::fault;
  instead.message.body = shared_bytes{encode(fault_of(engine_removed()))};
  accept(std::move(instead));
}

void router::admit(post&& p) {
  auto& e = p.message;
  e.sent_ms = scope_.now();
  if (p.traced && !e.trace) random_.fill(e.trace.bytes);
  if (const auto fine = check_post(e); !fine) {
    scope_.observer.dropped(&e, fine.error());
    return fail_post(p, fine.error());
  }
  if (e.kind == message_kind::ask && e.protocol == internal::value_write_protocol()) { // it never leaves this node
    if (!services_.of_protocol(e.protocol.name))
      return fail_post(p, {errc::unreachable, "this node has not started its domains"});
    e.destination = scope_.self;
  }
  const bool spreads = e.destination.kind() == identity_kind::composite || directory_.domain(e.destination);
  if (!p.group && !p.next_hop && spreads && (!is_here(e) || e.routing.key != 0)) return start_group(std::move(p));
  e.routing.key = 0; // it does not travel
  if (p.group && !groups_.sent(p.group, p.member, e.id)) return;
  const auto asker = asker_of(p);
  const auto to = p.reliable && !asker.node ? account_of_receiver(directory_, scope_.self, e.destination) : asker;
  if (p.reply_to || p.group) {
    if (requests_.is_full() ||
        (p.is_repeated && !internal::fits_share(scope_.limits.requests.size(), requests_.size(), 0, 1, false)) ||
        (to.node && !requests_.has_share(to))) {
      scope_.drop(errc::queue_full);
      return fail_post(p, {errc::queue_full, "too many requests wait for answers"});
    }
    pending_request r;
    r.token = p.token;
    r.charged = to.node;
    r.reply_to = std::move(p.reply_to);
    r.source = e.source;
    r.destination = e.destination;
    r.expires_ms = e.expires_ms();
    r.acknowledgement = e.kind != message_kind::ask;
    r.is_patient = p.is_patient;
    if (e.transport.patient && e.kind == message_kind::ask) {
      r.patience_ms = e.ttl_ms;
      if (p.reliable && !p.next_hop) r.expires_ms = e.sent_ms + unicast_.ttl_for(e, scope_.now());
    }
    r.delays_stop = p.delays_stop;
    r.ends_with_link = p.ends_with_link;
    r.reliable = p.reliable;
    r.group = p.group;
    r.member = p.member;
    r.any_at_node = static_cast<bool>(p.next_hop);
    if (const auto* engine = engines_.find(e.source); engine && engine->access && e.kind == message_kind::ask)
      r.answered_by = p.next_hop ? p.next_hop : e.destination;
    if (!p.group && !p.reliable && e.kind == message_kind::ask) r.retry = e;
    requests_.add(e.id, std::move(r));
  }
  if (!p.group) scope_.trace(e, "post");
  if (p.next_hop) return send_to_node(p.next_hop, std::move(e), p.dials);
  if (!p.reliable || is_handed_over(e)) return resolve(std::move(e), scope_.now());
  note_stream(e.source, e);
  const auto id = e.id;
  const bool is_only_copy = asker.node && e.kind != message_kind::tell && !requests_.find(id);
  auto instead = is_only_copy ? std::optional{e} : std::nullopt;
  unicast_effects effects;
  const auto taken = unicast_.send(std::move(e), scope_.now(), effects, asker, to);
  perform(std::move(effects));
  if (taken) return;
  scope_.drop(taken.error());
  settle(id, failed(0, fault_of(taken.error())));
  if (!instead) return;
  post once; // or else the caller would wait for its timeout
  once.message = *std::move(instead);
  if (once.message.body.size() > small_answer_max) {
    once.message.kind = message_kind::fault;
    once.message.body = shared_bytes{encode(internal::lost_answer(taken.error()))};
  }
  accept(std::move(once));
}

/// Returns the other node that a reliable answer is for. It is charged, because it has caused the answer.
account router::asker_of(const post& p) const {
  const auto& e = p.message;
  if (!p.reliable || e.kind == message_kind::ask) return {};
  if (e.kind == message_kind::tell) {
    if (e.protocol.name != actors_protocol().name) return {};
    const auto call = internal::read_call(e.body.view());
    if (!call || !internal::is_stored_answer(e, call->header)) return {};
  }
  const auto host = directory_.host_of(e.destination);
  return host == scope_.self ? account{} : directory_.account_of(host ? host : e.destination);
}

/// Whether a reliable message stays on this node, and no earlier one is still on its way here. Otherwise it needs a
/// stream, even from this node to itself. So does a message to a durable engine, which is only handled by its commit.
bool router::is_handed_over(const envelope& e) {
  if (e.destination == scope_.self) return true;
  if (!is_here(e)) return false;
  const auto* engine = engines_.find(e.destination);
  return !engine || (!engine->is_durable && unicast_.pass_context(e.source, e.destination, scope_.now()));
}

void router::start_group(post p) {
  scope_.trace(p.message, "post");
  const bool is_to_domain = directory_.domain(p.message.destination) != nullptr;
  const auto* sender = engines_.find(p.message.source);
  // The members of a group must give equal answers, whichever version they run. The one member of a domain gets the
  // header, but must not depend on it: the pieces of a large message would go to different members. A header
  // with a lineage stays in any case, because the members' gates need it.
  const bool keeps_header = is_to_domain || has_lineage(p.message);
  auto body = p.message.body;
  auto started = remove_call_header(p.message);
  if (!started)
    started = error{
        started.code(),
        "a group or domain takes only calls that fit one message, through a handle that was made with their interface"};
  if (keeps_header) p.message.body = std::move(body);
  if (is_to_domain && p.reliable && sender && sender->is_durable)
    started = error{errc::constraint, "a durable engine repeats its reliable messages after a crash, so it must send "
                                      "them to one engine, not to a domain"};
  if (started) started = groups_.start(p);
  if (!started) {
    scope_.observer.dropped(&p.message, started.error());
    return fail_post(p, started.error());
  }
  send_copies();
}

void router::send_copies() {
  while (auto copy = groups_.next_copy()) {
    const auto& e = copy->message;
    if (!copy->next_hop && directory_.domain(e.destination) && !is_here(e)) { // a member, but no engine serves it here
      const auto served = serving_engine(e);
      fail_post(*copy, served ? error{errc::engine_down} : served.error());
      continue;
    }
    send_or_hold_copy(*std::move(copy));
  }
}

/// Tells the sender that its post failed before it was sent.
void router::fail_post(const post& p, const error& why) {
  if (!p.group) return scope_.answer_to(p.reply_to, failed(p.token, fault_of(why)));
  groups_.ended(p.group, p.member, failed(0, fault_of(why)));
  send_copies();
}

/// Delivers the message if its destination is on this node. Returns whether it did.
bool router::deliver_here(envelope& e) {
  if (e.destination != scope_.self && !is_here(e)) return false;
  const bool acknowledge = e.kind != message_kind::ask;
  const auto id = e.id;
  // A service knows no streams, so it would take each copy.
  if (e.stream && !engines_.contains(e.destination) && services_.claimant(e)) {
    if (requests_.find(id)) give_up(id, {errc::no_route, "its destination was not known here yet; send it again"});
    return true;
  }
  if (auto* r = requests_.find(id)) {
    r->handed_to = scope_.self;
    r->may_be_handled = true;
    r->any_at_node = e.destination != scope_.self && !engines_.contains(e.destination);
  }
  if (e.stream && engines_.contains(e.destination)) { // it has moved here, or must get an earlier message first
    screen(inbound{std::move(e), nullptr, std::nullopt, scope_.self});
    return true;
  }
  dispatch(inbound{std::move(e), nullptr, std::nullopt, scope_.self});
  if (const auto* r = acknowledge ? requests_.find(id) : nullptr; r && r->acknowledgement) {
    answer done;
    done.acknowledged = true;
    settle(id, std::move(done));
  }
  return true;
}

/// Sends a message to its destination. If nobody has advertised the destination, the message waits for an advert until
/// route_patience_ms after `since_ms`, and for as long as a lookup may find one. A reply also waits for a caller that
/// cannot be dialled, because it dials again.
void router::resolve(envelope&& e, time_ms since_ms) {
  if (deliver_here(e)) return;
  const auto decided = directory_.route_of(e);
  const auto& to = e.destination;
  const bool is_local =
      decided && decided->what == route::kind::local; // but not here: it is starting, or has just moved away
  const bool awaits_caller = !decided && e.kind == message_kind::reply && !e.stream &&
                             (decided.code() == errc::no_address || decided.code() == errc::permission_denied);
  // The advert of an end may be older than a new handle, whose watch will tell.
  const bool is_told_of_end =
      !decided && decided.code() == errc::engine_down && directory_.options().replaces_middleman;
  const bool may_run_again = is_told_of_end && watches_.is_watched(to);
  const bool waits = is_local ? is_expected(to) || watches_.is_released(to)
                              : awaits_caller || may_run_again || (!decided && decided.code() == errc::no_route);
  const bool may_be_found = !decided && is_sought(e, decided.error(), since_ms);
  if ((may_be_found || (waits && scope_.now() < since_ms + route_patience_ms)) && !is_probe(e)) {
    if (!scope_.limits.unrouted_messages.is_reached_by(unrouted_.size()))
      return unrouted_.push_back({std::move(e), since_ms});
    return refuse(e, {errc::queue_full, "too many messages wait for a route"});
  }
  if (decided) return forward(std::move(e), *decided);
  refuse(e, decided.error());
  // A handle learns of an end through its watch. The watch would miss this end if the engine has already restarted.
  if (is_told_of_end && e.stream && !is_durable(e.source)) engine_is_down(to, decided.error());
}

/// Sends a message that has waited for a route. A reliable one may have ended meanwhile.
void router::resolve_again(unrouted_message held) {
  if (!held.message.stream || unicast_.is_under_way(held.message)) resolve(std::move(held.message), held.since_ms);
}

void router::forward(envelope&& e, const route& r) {
  switch (r.what) {
  case route::kind::local:
    return refuse(e, {errc::engine_down, "the engine is not running"});
  case route::kind::remote:
    return hand_over(std::move(e), r);
  case route::kind::group: { // became known as a group meanwhile, or its link closed
    post again;
    if (const auto* waits = requests_.find(e.id); waits && waits->group == 0) {
      again.token = waits->token; // the group answers the sender
      again.reply_to = requests_.take(e.id)->reply_to;
    }
    again.message = std::move(e);
    return start_group(std::move(again));
  }
  }
}

/// Sends a copy that only `node` may get, over its link or by another way that the message allows.
void router::send_to_node(const identity& node, envelope&& e, bool dials) {
  if (!e.transport.datagrams && (e.transport.security == security_kind::encrypted || links_.contains(node)))
    return hand_to_link(node, std::move(e), dials);
  const auto decided = directory_.decide({node, e.routing, e.transport, e.id, 0, e.ttl_ms, e.body.size()});
  if (!decided) return refuse(e, decided.error());
  if (decided->by.carrier.empty()) return hand_to_link(node, std::move(e), dials);
  hand_over(std::move(e), *decided);
}

void router::hand_over(envelope&& e, const route& r) {
  const auto& scheme = r.by.carrier;
  if (scheme.empty()) return hand_to_link(r.next_hop, std::move(e));
  const auto* carrier = services_.carrier(scheme);
  if (!carrier) return refuse(e, {errc::no_address, "nothing carries " + scheme});
  if (e.stream && directory_.traits_of(scheme)->delay_ms > 0) // retransmissions would pile up on a slow way
    return refuse(e, {errc::constraint, "reliable delivery does not wait for a courier"});
  scope_.trace(e, "send", [&] { return to_short_string(r.next_hop) + " by " + to_string(r.by); });
  const auto* key = prepare_to_send(r.next_hop, e, true);
  if (!key) return;
  auto& batches = scope_.out.to_carriers;
  auto batch = std::ranges::find_if(batches, [&r](const auto& b) { return b.node == r.next_hop && b.by == r.by; });
  if (batch == batches.end()) batch = batches.insert(batch, carrier_batch{*carrier, r.next_hop, r.by, {}});
  add_outbound(batch->messages, std::move(e), *key, scope_.now());
}

void router::hand_to_link(const identity& node, envelope&& e, bool dials, std::size_t count) {
  scope_.trace(e, "send", [&] { return to_short_string(node); });
  const auto* key = prepare_to_send(node, e, links_.contains(node));
  if (!key) return;
  auto& batch = batch_for(node, e);
  auto& out = add_outbound(batch.messages, std::move(e), *key, scope_.now());
  out.count = count;
  out.dials = dials;
  if (!dials) out.node = node;
}

/// Returns this input's batch for a node. If `e` is its first message, that counts as a use of the link.
link_batch& router::batch_for(const identity& node, const envelope& e) {
  auto& batches = scope_.out.to_links;
  for (auto& batch : batches)
    if (batch.node == node) return batch;
  const auto link = links_.find(node);
  if (link != links_.end()) note_use(node, link->second, e);
  auto& batch = batches.emplace_back();
  batch.node = node;
  if (link != links_.end()) batch.link = link->second.handle;
  return batch;
}

/// Puts a message into the form that `node` reads, and counts the copy. Returns the key that signs it, or null if the
/// message was refused. `leaves`: false if it waits for a link.
const key_pair* router::prepare_to_send(const identity& node, envelope& e, bool leaves) {
  const auto* key = key_of(e.source);
  if (!key) {
    refuse(e, {errc::engine_down, "the sending engine is not on this node"});
    return nullptr;
  }
  if (e.kind != message_kind::reply && has_call_header(e) && !reads_call_headers(node)) {
    if (const auto removed = remove_call_header(e); !removed) {
      refuse(e, removed.error());
      return nullptr;
    }
  }
  if (e.kind == message_kind::fault && !reads_outcomes(node))
    if (const auto fault = decode_fault(e.body.view()); fault && fault->outcome) e.body = shared_bytes{encode(*fault)};
  if (auto* r = requests_.find(e.id)) {
    if (std::exchange(r->handed_to, node) != node) r->incarnation.reset();
    if (const auto link = links_.find(node); link != links_.end()) r->incarnation = link->second.incarnation.id;
    r->may_be_handled |= leaves;
    ++r->copies;
    if (r->group && !links_.contains(node)) groups_.unlinked(r->group, r->member);
    if (e.kind == message_kind::tell && !e.stream) settle(e.id, answer{}); // its sender will not learn more
  }
  return key;
}

/// Handles a message of this node that cannot be sent: counts it and tells its sender. A reliable one is sent again by
/// its stream if its node may come back, or if earlier copies may still arrive.
void router::refuse(const envelope& e, const error& why) {
  if (waits_for_return(e, why)) return requests_.retry_later(e.id, scope_.now());
  scope_.observer.dropped(&e, why);
  if (!e.stream) return settle(e.id, failed(0, fault_of(why)));
  const bool is_temporary =
      why.code == errc::no_address || why.code == errc::unreachable || why.code == errc::queue_full;
  if (const auto* r = requests_.find(e.id); r && r->copies == 0 && !r->may_be_handled && !is_temporary)
    give_up(e.id, why);
}

/// An unreliable request to a durable engine waits while the engine's node is away, unless a copy may have arrived.
bool router::waits_for_return(const envelope& e, const error& why) {
  if (e.stream || (why.code != errc::unreachable && why.code != errc::no_address)) return false;
  const auto* r = requests_.find(e.id);
  return r && r->retry && !r->ends_with_link && !r->may_be_handled && r->copies == 0 && is_durable(e.destination) &&
         scope_.now() + 2 * resolve_again_ms < r->expires_ms;
}

/// Ends a reliable message of this node with `why`. Its stream does not send it again.
void router::give_up(message_id id, const error& why) {
  const auto* r = requests_.find(id);
  run<unicast_effects>([&](auto& fx) { unicast_.give_up(r->source, r->destination, id, why, scope_.now(), fx); });
}

/// The destination's node reports that no engine there got a reliable message. That ends the message if there was only
/// one copy. Otherwise, the engine may have handled an earlier copy before it ended.
void router::refused_there(message_id id, const fault_body& fault) {
  if (requests_.find(id)->is_confirmed && fault.code == errc::in_doubt) return settle(id, failed(0, fault));
  const bool no_engine = fault.code == errc::engine_down || fault.code == errc::wrong_recipient;
  if (no_engine && is_durable(requests_.find(id)->destination)) return; // it is moving or starting, with its marks
  if (requests_.find(id)->copies <= 1)
    give_up(id, no_engine ? error{errc::engine_down, "the engine is not running"} : error{fault.code, fault.detail});
  else if (no_engine) // the stream reports other refusals
    give_up(id, {errc::in_doubt, "the engine has ended, and may have handled this before"});
}

/// Ends a message of this node that got no answer. A reliable one may have been handled if it has left this node.
void router::settle_unheard(message_id id, error why) {
  const auto* r = requests_.find(id);
  if (r && r->reliable && r->may_be_handled) why = {errc::in_doubt, why.detail + "; it may have been handled"};
  auto fault = fault_of(why);
  if (r && r->reliable && r->copies > 0) fault.outcome = request_outcome::in_doubt;
  if (r && r->reliable && r->copies == 0 && !r->may_be_handled) fault.outcome = request_outcome::unhandled;
  settle(id, failed(0, std::move(fault)));
}

void router::settle(message_id id, answer&& a) {
  const auto r = requests_.take(id);
  if (!r) return;
  a.token = r->token;
  a.id = id;
  // The stream of a reliable message knows better.
  if (a.fault && !a.from && !r->reliable && (r->may_be_handled || r->copies > 0))
    a.fault->outcome = request_outcome::in_doubt;
  if (!r->group) return scope_.answer_to(r->reply_to, std::move(a));
  groups_.ended(r->group, r->member, std::move(a), r->may_be_handled);
  send_copies();
}

/// Messages that a closing link did not send go another way, or wait for the next link. So does, once, a message that
/// preferred datagrams. Messages that were dropped by a policy fail.
void router::unsent(std::vector<outbound> messages, const error& why) {
  const auto now = scope_.now();
  for (auto& out : messages) {
    if (out.count > 1) {
      unsent(singles_of(std::move(out)), why);
      continue;
    }
    auto& e = out.message;
    e.transport.patient = out.is_patient;
    if (!out.dials) { // a better link may take over, and then its receiver is not told of any loss
      why.code == errc::link_closed ? hand_to_link(out.node, std::move(e), false) : refuse(e, why);
      continue;
    }
    const bool wished = std::exchange(e.transport.datagrams, false);
    auto* r = requests_.find(e.id);
    if (r && r->copies > 0 && --r->copies == 0) r->may_be_handled = false;
    if (!r && e.kind == message_kind::ask && !e.stream)
      scope_.drop(errc::cancelled); // nobody waits for its answer any more
    else if (wished && r && r->group)
      hand_to_link(identity{r->handed_to}, std::move(e));
    else if (r && r->group && !e.stream)
      settle(e.id, failed(0, fault_of(why)));
    else if ((wished || why.code == errc::link_closed) && now < e.expires_ms())
      resolve(std::move(e), now);
    else if (!e.stream) // streams retransmit by themselves
      refuse(e, why);
  }
}

void router::send_control(const identity& source, const identity& destination, const protocol_id& protocol, bytes body,
                          const transport_preferences& transport) {
  auto p = note_to(source, destination, protocol, shared_bytes{std::move(body)});
  p.message.transport = transport;
  accept(std::move(p));
}

void router::tell_monitor(const identity& node, monitor_message m) {
  if (!m.exit_reason.empty() && !reads_call_headers(node)) m.exit_reason.clear();
  send_control(scope_.self, node, monitor_protocol(), encode(m));
}

bool router::is_durable(const identity& engine) const {
  const auto* advert = directory_.adverts().engine(engine);
  return advert && !advert->value.protocols.empty() && advert->value.protocols.back().name == durable_protocol().name;
}

/// A node without an advert is only addressed by references, which it would not have given out otherwise.
bool router::reads_call_headers(const identity& node) const {
  const auto* advert = directory_.adverts().node(node);
  if (!advert) return true;
  const auto& spoken = advert->value.protocols;
  return std::ranges::find(spoken, actors_protocol().name, &protocol_id::name) != spoken.end();
}

bool router::reads_outcomes(const identity& node) const {
  const auto* advert = directory_.adverts().node(node);
  return advert && std::ranges::any_of(advert->value.protocols, [](const protocol_id& p) {
           return p.name == outcomes_protocol().name && p.minor >= outcomes_protocol().minor;
         });
}

} // namespace hanse
