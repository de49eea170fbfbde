// See engine_gateway.hpp.
#include "hanse/actors/engine/gateways/engine_gateway.hpp"

#include "hanse/actors/caf_private/held_host.hpp"
#include "hanse/actors/caf_private/internal/awaited_responses.hpp"
#include "hanse/actors/caf_private/internal/engine_watcher.hpp"
#include "hanse/actors/caf_private/sliced_actor.hpp"
#include "hanse/actors/engine/bodies/description.hpp"
#include "hanse/actors/engine/bodies/error_encoding.hpp"
#include "hanse/actors/engine/bodies/type_names.hpp"
#include "hanse/actors/engine/handles/anonymous_calls.hpp"
#include "hanse/actors/engine/handles/local_engines.hpp"
#include "hanse/actors/engine/handles/message_scope.hpp"
#include "hanse/actors/engine/handles/remote_actor.hpp"
#include "hanse/actors/engine/signed_bodies.hpp"
#include "hanse/protocols/unicast/internal/ordered_session.hpp"
#include "hanse/protocols/wire/internal/stream_calls.hpp"

#include <caf/system_messages.hpp>

namespace hanse::internal {
namespace {

bool is_error_message(const call_header& h) {
  return h.kind == call_kind::call && h.types && *h.types == compat::type_name<caf::error>();
}

/// Whether the message is for an actor, and not for its gateway.
bool needs_receiver(call_kind kind) {
  return kind != call_kind::probe && kind < call_kind::hold;
}

/// If a refused message is an error, nobody else would report it.
std::string refused_error_in_words(byte_view arguments) {
  const auto sent = decode_body<caf::error>(arguments);
  return sent ? "; the error was " + to_string(std::get<0>(*sent)) : std::string{};
}

} // namespace

engine_gateway::engine_gateway(caf::actor_config& config, const node_core& core, caf::strong_actor_ptr engine,
                               std::span<const handler_types> handlers, const identity& id,
                               const gateway_options& options, std::shared_ptr<reply_channel> replies)
    : compat::proxy(config), engine_id(id), requests(core.proxies, id, ctrl(), options.access),
      core_(core.weak_from_this()), context_(core.proxies), replies_(std::move(replies)),
      gate_(std::make_shared<gate>(gate{core.services->self, options.access, options.supervisors,
                                        options.durable != nullptr, !is_for_references()})),
      handlers_(handlers), key_(options.key), is_leased_(options.is_leased),
      refuses_late_requests_(options.refuses_late_requests) {
  replace(std::move(engine));
}

engine_gateway* engine_gateway::of(const caf::strong_actor_ptr& handle) noexcept {
  return handle ? dynamic_cast<engine_gateway*>(handle->get()) : nullptr;
}

bool engine_gateway::enqueue(caf::mailbox_element_ptr what, compat::host_type* host) {
  auto& content = what->payload;
  if (what->mid.is_response()) {
    requests.answered(what->mid.request_id().integer_value(), content, what->sender, host);
  } else if (content.match_elements<std::vector<inbound>>()) {
    receive(content.get_mutable_as<std::vector<inbound>>(0), host);
  } else if (content.match_elements<caf::strong_actor_ptr>()) { // the engine was restarted
    requests.note_restart();
    replace(content.get_as<caf::strong_actor_ptr>(0));
  } else if (content.match_elements<stop_atom, caf::error>()) {
    close(host);
    replace(nullptr);
  } else if (content.match_elements<tick_atom>()) {
    requests.tick([this] { return is_for_references() || engine(); }, host);
  }
  return true;
}

caf::strong_actor_ptr engine_gateway::engine() {
  const mutex_lock guard{mutex_};
  return engine_;
}

void engine_gateway::replace(caf::strong_actor_ptr engine) {
  if (engine) list_engine(engine, {{engine_id, context_->services->self}, handlers_, is_leased_, gate_});
  mutex_lock guard{mutex_};
  engine.swap(engine_);
  guard.unlock(); // the former engine may end now, and answer its open requests
  if (!engine) return;
  unlist_engine(engine, engine_id);
  if (const auto core = core_.lock()) core->forget_local(engine_id, engine);
}

// --- admission ---

void engine_gateway::receive(std::vector<inbound>& messages, compat::host_type* host) {
  requests.receive(messages, host);
  take(messages, replies_, host);
}

void engine_gateway::take(std::span<inbound> messages, const std::shared_ptr<reply_channel>& replies,
                          compat::host_type* next) {
  held_host host{home_system(), next};
  message_scope scope{*context_, engine_id, replies->through};
  addressing to;
  scope.from = &to.from;
  delivered_row row;
  for (auto& in : messages) {
    const caller_info who{in.message.source, in.peer};
    scope.peer = who.node ? who.node : who.id;
    bool is_new_caller = who.id != to.who.id || who.node != to.who.node;
    for_each_in_burst(in.message, in.count, [&](message_id id, byte_view body) {
      const auto [header, payload] = split_call(body);
      if (std::exchange(is_new_caller, false) || !equal(header, to.encoded))
        to = admit(header, body, who, in.message.destination, replies->through);
      if (to.receiver != row.receiver) keep_credit(std::exchange(row, {to.receiver, {}}), &host);
      if (row.credits.empty() || row.credits.back() != in.credit) row.credits.push_back(in.credit);
      row.size_bytes += body.size();
      const arrival a{in, id, to, payload, row.credits, replies};
      if (!to.header)
        refuse(a, to.header.error(), &host);
      else if (!to.receiver && needs_receiver(to.header->kind))
        refuse(a, {errc::engine_down, "the engine has ended"}, &host);
      else
        take_admitted(a, &host);
    });
  }
  keep_credit(std::move(row), &host);
}

engine_gateway::addressing engine_gateway::admit(byte_view encoded, byte_view body, const caller_info& who,
                                                 const identity& destination, connection* through) {
  addressing to{.encoded = encoded, .who = who};
  if (auto call = read_call(body))
    *to.header = std::move(call->header);
  else
    to.header = call.error();
  if (!encoded.empty() && !who.node) to.header = error{errc::bad_type, "an event has no call header"};
  if (!to.header) return to;
  auto& h = *to.header;
  to.is_anonymous = !h.sender && through && through->is_own;
  if (h.sender && h.sender->ref == unnamed_sender) h.sender.reset();
  to.is_error = is_error_message(h);
  const auto receiver = !needs_receiver(h.kind) ? nullptr
                        : is_for_references()   ? context_->handles.actor_of(h.target)
                                                : engine();
  // A reference leads to an engine if that is the end of a stream. The reference admits the stream's own messages.
  const auto behind =
      is_for_references() && receiver && !is_stream_message(h) ? engine_info_of(receiver) : local_engine_info{};
  const auto decided =
      who.node ? ask(behind.is_engine() ? *behind.rules : *gate_, h, who) : admit_event(who.id, destination);
  if (!decided) to.header = decided.why;
  if (!decided || !receiver) return to;
  to.receiver = receiver;
  to.handler = h.types ? handler_name(*h.types) : h.handler;
  if (!who.node)
    to.handlers.emplace(handlers_for_events(destination), decided);
  else if (!is_for_references() || behind.is_engine())
    to.handlers.emplace(is_for_references() ? behind.handlers : handlers_, decided, who.id != engine_id);
  to.from = {{who.id, who.node}, context_->handles.next_hop(h.named, {engine_id, h.target}), h.passed};
  to.sender = context_->handles.sender_of(h.sender, who, engine_id, caf::weak_actor_ptr{ctrl()}, to.from, through);
  return to;
}

verdict engine_gateway::ask(const gate& rules, const call_header& h, const caller_info& who) const {
  // The router has not checked a message for a reference, or one that has come through a session.
  if (const auto& services = *context_->services; services.bans.covers(who.id, {&who.node, 1}) && who.id != engine_id)
    return verdict_on_banned(services.self);
  // An own peer proves its secret in a session, so anybody may ask for one.
  if (h.kind == call_kind::probe && h.handler == asks_for_session && context_->channels->accepts_connections())
    return {};
  auto v = visit_of(h, {who.id, who.node});
  if (is_error_message(h)) v.what = purpose::supervise;
  if (auto& channels = *context_->channels; channels.has_own_peers()) {
    // The peers of an own system may end any actor, and are no third parties.
    const bool is_among_own = !context_->handles.without_own(v.named);
    if (is_among_own) v.named.hops = 0;
    if (is_among_own && v.what == purpose::supervise && channels.is_own(who.node)) v.what = purpose::call;
  }
  v.names_reference &= !is_for_references();
  return rules.decide(v);
}

// --- delivery ---

void engine_gateway::take_admitted(const arrival& a, compat::host_type* host) {
  const auto& to = a.to;
  const auto kind = to.header->kind;
  if (kind == call_kind::call && to.handlers && asks_for_description(a.payload)) {
    const bool is_operator = to.who.id == context_->services->self && !to.header->named;
    const auto rules =
        gate_->access ? gate_->access->rules().handler_callers : decltype(access_rules::handler_callers){};
    const auto has_rule = [&rules](const handler_types& h) {
      const auto rule = rules.find(std::string{rule_name_of(h)});
      return rule != rules.end() && !rule->second.is_anybody;
    };
    const auto text = is_operator ? describe_for_operator(to.handlers->list(), &home_system())
                                  : describe_handlers(to.handlers->list(), &home_system(), has_rule);
    requests.finish(a.as_request(), caf::make_message(text), host);
  } else if (kind == call_kind::call) {
    take_call(a, host);
  } else if (kind == call_kind::barrier) {
    answer_barrier(a, host);
  } else if (kind == call_kind::probe && a.is_awaited()) {
    answer_probe(a, host);
  } else if (const auto done = take_control(to, a.payload, host); !done) {
    refuse(a, done.error(), host);
  } else if (a.is_awaited()) {
    requests.finish(a.as_request(), {}, host);
  }
}

void engine_gateway::take_call(const arrival& a, compat::host_type* host) {
  if (const auto done = deliver(a, host); !done) refuse(a, done.error(), host);
}

expected<unit> engine_gateway::deliver(const arrival& a, compat::host_type* host) {
  const auto& to = a.to;
  // A header could make the engine handle something else than the question that it signs.
  const bool may_sign = key_ && a.in.message.kind == message_kind::ask && to.encoded.empty();
  const auto question = may_sign ? question_in(a.payload) : std::nullopt;
  auto call = to.header->transfer ? pieces_gone() : decode(to, question.value_or(a.payload));
  if (to.handlers) figures_of(to, call ? call->handler : nullptr).count_call();
  if (!call) {
    if (to.figures) to.figures->count_outcome(request_outcome::unhandled, 0);
    note_unreadable(a, call.error());
    return call.error();
  }
  static_cast<remote_actor*>(to.sender->get())->note_arrival();
  context_->streams.received(call->content, to.header->position.number, to.receiver->id());
  auto element = element_for(a, std::move(*call), question, host);
  if (auto* watcher = engine_watcher::current)
    watcher->delivers(*to.receiver->get(), *element, a.in.message, a.id, to.handler, a.payload);
  if (const auto& m = a.in.message; is_followed(m.trace)) {
    const auto context = context_->services->follow({m.trace, receiver_span(m)});
    const trace_scope traced{nullptr, &context};
    enqueue_call(a, element, host);
  } else {
    enqueue_call(a, element, host);
  }
  note_enqueued(a, host);
  return ok();
}

inline call_figures::of_handler& engine_gateway::figures_of(const addressing& to, const handler_types* handler) {
  const auto name = handler ? handler->name : 0;
  if (std::exchange(to.name_of_figures, name) != name || !to.figures)
    to.figures = &requests.figures->of(handler ? rule_name_of(*handler) : other_handler);
  return *to.figures;
}

inline expected<decoded_call> engine_gateway::decode(const addressing& to, byte_view arguments) {
  const auto& h = *to.header;
  if (to.handlers && !is_error_message(h)) return to.handlers->decode(arguments, to.handler);
  HANSE_TRY(const auto types, types_named(h.types.value_or("")));
  HANSE_TRY(auto content, hanse::decode_message(types, arguments));
  return decoded_call{std::move(content)};
}

inline void engine_gateway::enqueue_call(const arrival& a, caf::mailbox_element_ptr& call, compat::host_type* host) {
  // A refusal would become the answer to all repetitions of an idempotency key.
  if (refuses_late_requests_ && a.in.deadline_ms != 0 && !a.in.message.idempotency_key() && call->mid.is_request())
    enqueue_unless_late(a.to.receiver, std::move(call), host);
  else
    a.to.receiver->get()->enqueue(std::move(call), host);
}

void engine_gateway::enqueue_unless_late(const caf::strong_actor_ptr& receiver, caf::mailbox_element_ptr request,
                                         compat::host_type* host) {
  if (requests.begin(request->mid.request_id().integer_value(), true))
    receiver->get()->enqueue(std::move(request), host);
}

/// An anonymous message of an own peer has no sender, as with CAF's middleman. An engine can still ask who has signed
/// it.
inline caf::mailbox_element_ptr engine_gateway::element_for(const arrival& a, decoded_call&& call,
                                                            std::optional<byte_view> question,
                                                            compat::host_type* host) {
  const auto& to = a.to;
  if (to.is_anonymous && !a.is_awaited())
    return compat::make_element(nullptr, to.handlers ? anonymous_call_by(to.who) : caf::make_message_id(),
                                std::move(call.content));
  const auto mid = open_request_for(a, call, question, host);
  return compat::make_element(to.sender, mid, std::move(call.content));
}

/// Returns the id with which a call is delivered. A one-way message is delivered as a request if the gateway needs
/// its result, or must keep it from a caller that takes no messages. A marker would not show when a blocking actor or a
/// waiting handler has finished, and the message counts against its caller's share until then.
inline caf::message_id engine_gateway::open_request_for(const arrival& a, const decoded_call& call,
                                                        std::optional<byte_view> question, compat::host_type* host) {
  const auto& to = a.to;
  const auto& named = to.header->sender;
  // An engine that is only named as the sender would refuse our error.
  const bool names_other_engine = named && named->at && named->at != to.who.id && !named->ref;
  const bool has_stray_result = names_other_engine || (!named && (!call.handler || !call.handler->results.empty()));
  const bool is_blocking = compat::is_blocking(to.receiver);
  const bool is_awaited = a.is_awaited();
  const bool may_wait = call.handler && call.handler->may_wait;
  if (!is_awaited && !has_stray_result && !is_blocking && !may_wait) return caf::make_message_id();
  auto r = a.as_request();
  if (r.message.kind != message_kind::ask && named) r.result_to = to.sender;
  r.callee = to.receiver->id();
  r.figures = to.figures;
  if (r.arrived_us == 0) r.arrived_us = context_->services->now_us();
  r.withholds_error = names_other_engine;
  r.may_stay_unread = is_blocking && !is_awaited;
  if (gate_->access && call.handler) r.handler = rule_name_of(*call.handler);
  if (question)
    r.sign = [key = *key_, request = r.message, asked = to_bytes(*question)](byte_view results) {
      return sign_answer(key, request, asked, results);
    };
  if (is_blocking || !call.content.match_elements<caf::error>())
    return caf::make_message_id(requests.open(std::move(r)));
  requests.finish(r, {}, host); // CAF handles an error without an answer
  return caf::make_message_id();
}

open_request engine_gateway::arrival::as_request() const {
  open_request r{open_call_of(in, payload.size()), replies};
  r.credits = std::exchange(credits, {});
  r.has_header = !to.encoded.empty();
  r.wants_types = to.header && to.header->types;
  r.is_only_copy = is_only_copy();
  r.message.id = id;
  return r;
}

void engine_gateway::refuse(const arrival& a, error why, compat::host_type* host) {
  const bool is_news = why.code != errc::engine_down; // the sender's watch reports the end of an engine
  if (is_news && !a.is_awaited()) a.replies->refuse(a.in, why, host);
  if (why.code == errc::permission_denied && a.to.is_error) why.detail += refused_error_in_words(a.payload);
  context_->services->refuse("call_refused", a.to.who.id, why);
  if (const auto& [source, node] = a.to.who; why.code == errc::permission_denied && !a.to.is_error)
    context_->services->note_refusal({context_->services->self, node ? node : source, engine_id, why.detail});
  if (a.is_awaited())
    requests.fail(a.as_request(), fault_of(why), host);
  else if (is_news)
    context_->warn(a.to.who.node ? "message_refused" : "event_refused", a.to.who.id, to_string(why));
}

// --- credit ---

/// Keeps the credit of one-way messages until the receiver has handled them.
void engine_gateway::keep_credit(delivered_row row, compat::host_type* host) {
  if (!row.receiver || row.credits.empty() || may_trust(row.size_bytes)) return;
  answer_after_mailbox(row.receiver, {{.credits = std::move(row.credits)}, replies_}, host);
}

void engine_gateway::answer_after_mailbox(const caf::strong_actor_ptr& receiver, open_request r,
                                          compat::host_type* host) {
  auto done = [gateway = caf::weak_actor_ptr{ctrl()}, number = requests.open(std::move(r))](bool is_handled) {
    if (const auto alive = gateway.lock())
      static_cast<engine_gateway*>(alive->get())->requests.answered(number, {}, is_handled ? alive : nullptr, nullptr);
  };
  after_mailbox(receiver, std::move(done), host);
}

// --- messages for the gateway itself ---

void engine_gateway::answer_barrier(const arrival& a, compat::host_type* host) {
  auto r = a.as_request();
  if (a.to.header->handler != asks_for_room || !a.replies->has_spare_capacity())
    return answer_after_mailbox(a.to.receiver, std::move(r), host);
  a.credits = std::exchange(r.credits, {}); // the earlier messages are still in the mailbox
  requests.finish(r, {}, host);
}

/// A probe with a number checks a stream; see remote_streams.
void engine_gateway::answer_probe(const arrival& a, compat::host_type* host) {
  const auto& h = *a.to.header;
  if (const auto reader = h.position.number != 0 ? context_->handles.actor_of(h.target) : nullptr) {
    const auto flow = decode_body<std::uint64_t>(a.payload);
    if (flow && !context_->streams.check(reader, std::get<0>(*flow), h.position.number, host))
      return requests.fail(a.as_request(), fault_of({errc::truncated, "a part of the stream was lost"}), host);
  }
  requests.finish(a.as_request(), abilities(h), host);
}

expected<unit> engine_gateway::take_control(const addressing& to, byte_view payload, compat::host_type* host) {
  const auto& h = *to.header;
  switch (h.kind) {
  case call_kind::probe:
    return ok();
  case call_kind::link:
  case call_kind::unlink:
  case call_kind::exit:
    take_supervision(to, payload, host);
    return ok();
  case call_kind::hold:
  case call_kind::release:
  case call_kind::down:
    return take_notice(to, payload, host);
  default:
    return errc::bad_value;
  }
}

void engine_gateway::take_supervision(const addressing& to, byte_view payload, compat::host_type* host) {
  auto& sender = *remote_actor::of(to.sender);
  const auto kind = to.header->kind;
  if (kind == call_kind::unlink) {
    for (const auto& same : context_->handles.equals_of(to.sender)) remote_actor::of(same)->unlink_from(to.receiver);
  } else if (kind == call_kind::link) {
    context_->handles.hold_now(to.sender);
    if (!compat::has_ended(to.receiver)) sender.link_to(to.receiver); // otherwise, its end is reported already
  } else {
    // CAF names the receiver as the source of an anonymous exit. That of a stranger must not look local.
    const bool is_anonymous = to.is_anonymous || (!sender.where.at && sender.node() == to.receiver->node());
    const auto source = is_anonymous ? to.receiver->address() : sender.address();
    // With hanse::remoting, programs take a message without a sender for one of their own.
    const bool names_sender = !is_anonymous && context_->channels->accepts_connections();
    compat::deliver(to.receiver, names_sender ? to.sender : nullptr, caf::make_message_id(),
                    caf::make_message(caf::exit_msg{source, decode_error(payload)}), host);
  }
}

/// Takes what another node says about references.
expected<unit> engine_gateway::take_notice(const addressing& to, byte_view payload, compat::host_type* host) {
  const auto& node = to.who.node;
  if (to.header->kind == call_kind::down) {
    if (to.header->target) context_->handles.down({node, to.header->target}, decode_error(payload), host);
    return ok();
  }
  const auto count = payload.size() / sizeof(reference);
  if (payload.size() % sizeof(reference) != 0 || count > references_per_message_max) return errc::bad_value;
  std::vector<reference> refs(count);
  std::ranges::copy(payload, std::as_writable_bytes(std::span{refs}).begin());
  if (to.header->kind == call_kind::hold)
    context_->handles.hold(node, refs);
  else
    context_->handles.release(node, refs);
  return ok();
}

// --- for the node and its engines ---

identity engine_behind(const caf::strong_actor_ptr& gateway) {
  const auto* known = engine_gateway::of(gateway);
  return known ? known->engine_id : identity{};
}

std::function<std::vector<handler_figures>()> figures_behind(const caf::strong_actor_ptr& gateway) {
  return [figures = engine_gateway::of(gateway)->requests.figures] { return figures->read(); };
}

caf::timespan time_left_of(const caf::strong_actor_ptr& sender, caf::message_id request) {
  auto* proxy = request.is_request() ? remote_actor::of(sender) : nullptr;
  const auto through = proxy ? proxy->gateway().lock() : nullptr;
  auto* gateway = engine_gateway::of(through);
  if (!gateway) return caf::infinite;
  const auto left_ms = gateway->requests.time_left_ms(request.request_id().integer_value());
  if (!left_ms) return caf::infinite;
  return std::chrono::milliseconds{*left_ms};
}

} // namespace hanse::internal

std::size_t hanse::open_requests(const caf::strong_actor_ptr& gateway) {
  auto* known = internal::engine_gateway::of(gateway);
  return known ? known->count_unhandled() : 0; // an engine in a client counts its own
}
