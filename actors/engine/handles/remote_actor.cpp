// See remote_actor.hpp.
#include "hanse/actors/engine/handles/remote_actor.hpp"

#include "hanse/actors/caf_private/internal/engine_watcher.hpp"
#include "hanse/actors/caf_private/sliced_actor.hpp"
#include "hanse/actors/engine/bodies/error_encoding.hpp"
#include "hanse/actors/engine/bodies/handler_lookup.hpp"
#include "hanse/actors/engine/bodies/type_names.hpp"
#include "hanse/actors/engine/handles/anonymous_calls.hpp"
#include "hanse/actors/engine/handles/message_scope.hpp"
#include "hanse/actors/engine/handles/proxy_context.hpp"
#include "hanse/protocols/routing/caller_end.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <caf/system_messages.hpp>

#include <bit>

namespace hanse::internal {
namespace {

constexpr std::size_t kept_buffer_max = 256 * 1024; ///< bytes that a thread keeps to encode its next message
constexpr std::size_t kept_plans = 251;             ///< for each thread; a prime, because ids come in strides

thread_local bytes argument_buffer;

/// As `match_elements`, which calls memcmp.
template <class T>
bool is_only(const caf::message& content) {
  const auto types = content.types();
  return types.size() == 1 && types[0] == caf::type_id_v<T>;
}

std::uint64_t next_burst_key() {
  static std::atomic<std::uint64_t> last{0};
  return ++last;
}

/// Returns the same error as the engine did, if its interface names the enum.
caf::error error_of(const fault_body& fault, std::span<const error_type> errors) {
  if (fault.code == errc::engine_error && fault.engine_code != 0)
    for (const auto& type : errors)
      if (compat::type_name(type.id) == fault.engine_category) return type.make(fault.engine_code, fault.detail);
  return to_caf(fault);
}

/// Gives an error a text, by which outcome_notes can find it.
caf::error with_empty_text(const caf::error& why) {
  if (why.category() == caf::type_id_v<caf::sec>)
    return caf::make_error(static_cast<caf::sec>(why.code()), std::string{});
  if (why.category() == caf::type_id_v<errc>) return caf::make_error(static_cast<errc>(why.code()), std::string{});
  return why;
}

} // namespace

remote_actor::remote_actor(caf::actor_config& config, std::shared_ptr<proxy_context> context,
                           const actor_address& address, const identity& source, const remote_options& options,
                           lineage named, bool ends_at_loss)
    : compat::proxy(config), where(address), source(source), options(options), named(std::move(named)),
      ends_at_loss(ends_at_loss), serial(context->system.next_actor_id()), context_(std::move(context)) {}

remote_actor* remote_actor::of(const caf::strong_actor_ptr& handle) noexcept {
  auto* actor = handle ? handle->get() : nullptr;
  return actor && typeid(*actor) == typeid(remote_actor) ? static_cast<remote_actor*>(actor) : nullptr;
}

bool remote_actor::enqueue(caf::mailbox_element_ptr what, compat::host_type* host) {
  if (what->mid.is_response()) {
    // A local actor answers a request of the remote one. The gateway that has delivered the request sends the answer.
    if (const auto through = gateway().lock()) through->get()->enqueue(std::move(what), host);
  } else if (is_only<std::vector<answer>>(what->payload)) {
    for (const auto& a : what->payload.get_as<std::vector<answer>>(0)) take_answer(a, host);
  } else if (is_only<caf::exit_msg>(what->payload)) {
    const auto& exit = what->payload.get_as<caf::exit_msg>(0);
    // An exit message without a sender may come while CAF holds the lock of this actor, which forget_link needs.
    const bool is_from_link = what->sender && compat::has_ended(what->sender) && forget_link(exit.source);
    if (!is_from_link) take_exit(exit, host);
  } else {
    const bool is_request = what->mid.is_request() && !is_anonymous_call(what->mid);
    outgoing message{.sender = is_request ? what->sender : std::exchange(what->sender, nullptr),
                     .content = std::exchange(what->payload, {})};
    if (has_followed_traces.load(std::memory_order_relaxed)) message.trace = trace_scope::place_of(*what);
    if (is_request) message.request = std::move(what);
    if (!is_request) follow_stream(message, host);
    if (const auto timeout = timeout_scope::current(); is_request && timeout <= std::chrono::milliseconds{ttl_max_ms})
      message.deadline_ms = context_->services->now_ms() +
                            static_cast<time_ms>(std::max<std::int64_t>(timeout / std::chrono::milliseconds{1}, 1));
    return send(std::move(message), host);
  }
  return true;
}

bool remote_actor::send(outgoing&& message, compat::host_type* host) {
  if (options.idempotency_key != 0 && message.request) {
    const auto* remedy = "give the calling engine a `key`, or the calling node a `data_dir` or a `key`";
    if (const auto allowed = check_caller_with_key(!refuses_key_, remedy); !allowed) {
      fail(std::move(message), to_caf(allowed.error()), host);
      return false;
    }
  }
  auto& through = context_->channel_for(*this);
  if (!context_->is_draining.load(std::memory_order_relaxed) || &through != channel_.get())
    return through.send(*this, std::move(message), host);
  if (message.kind == call_kind::call && !message.request && !context_->posts->is_closed())
    context_->services->note_loss_at_stop({{"peer", to_short_string(where.at)}, {"reason", "it was sent too late"}});
  fail(std::move(message), to_caf(error{errc::cancelled, "the node stops"}), host);
  return false;
}

// --- ends, links and streams ---

void remote_actor::kill_proxy(compat::host_type* host, caf::error reason) {
  const auto why = reason;
  may_return_ = false;
  end(std::move(reason), why, host);
}

void remote_actor::end(caf::error reason, const caf::error& why, compat::host_type* host) {
  std::vector<outgoing> lost;
  {
    const mutex_lock guard{mutex_};
    if (!has_ended_) logs_next_drop_ = ends_at_loss && reason == errc::unreachable && !channel_->connected();
    has_ended_ = true;
    for (auto i = pending_.begin(); why && i != pending_.end();) {
      const auto entry = i++;
      if (entry->second.message.request) lost.push_back(std::move(pending_.extract(entry).mapped().message));
    }
  }
  for (auto& message : lost) fail(std::move(message), why, host, request_outcome::in_doubt);
  channel_->receiver_may_have_changed();
  if (has_streams_) context_->streams.lose(handle(), reason, host);
  cleanup(std::move(reason), host);
}

void remote_actor::lose_touch(caf::error reason, compat::host_type* host) {
  may_return_ = !where.ref && !ends_at_loss;
  end(std::move(reason), {}, host);
}

// The other node links its actor to a proxy of ours. So each side learns of the other's end as a monitor does.
bool remote_actor::add_backlink(caf::abstract_actor* other) {
  if (!linkable::add_backlink(other)) return false;
  send({.kind = call_kind::link, .sender = caf::strong_actor_ptr{other->ctrl()}}, nullptr);
  return true;
}

bool remote_actor::remove_backlink(caf::abstract_actor* other) {
  if (!linkable::remove_backlink(other)) return false;
  send({.kind = call_kind::unlink, .sender = caf::strong_actor_ptr{other->ctrl()}}, nullptr);
  return true;
}

void remote_actor::follow_stream(outgoing& message, compat::host_type* host) {
  const auto step = compat::stream_step_of(message.content);
  if (step.what == compat::stream_step::kind::none) return;
  has_streams_ = true;
  const auto self = handle();
  message.number_in_stream = context_->streams.sent(step, message.sender, self);
  const auto number = message.number_in_stream;
  const bool is_in_open_stream = number > 1 || step.what == compat::stream_step::kind::accepts;
  const bool needs_check = is_in_open_stream && !options.reliable;
  message.is_in_stream = true;
  message.is_reliable = !needs_check;
  message.done = [this, step, number, needs_check](const caf::error& why, compat::host_type* later) {
    if (!why && needs_check) context_->streams.left(handle(), step.reader_flow, number);
    if (!why) return;
    if (!has_ended_) context_->warn("stream_broken", where.at, to_string(why));
    context_->streams.fail(step, handle(), why, later);
  };
  if (is_gone() && step.what == compat::stream_step::kind::accepts)
    context_->streams.lose(self, to_caf(error{errc::engine_down, "the other end has gone"}), host);
}

/// The check is unreliable, so that it stays behind the messages that it counts. It is repeated until it has an answer.
/// Like all probes of the proxy itself, it is no effect of a handler, and so does not wait for a turn.
void remote_actor::check_stream(std::uint64_t reader_flow, std::uint64_t number) {
  const auto done = [this, reader_flow, number](const caf::error& why, compat::host_type* host) {
    const auto self = handle();
    if (why && (is_gone() || why == errc::truncated || why == errc::permission_denied))
      context_->streams.fail({compat::stream_step::kind::carries, reader_flow}, self, why, host);
    else if (why)
      context_->streams.left(self, reader_flow, number);
  };
  channel_->send(*this,
                 {.kind = call_kind::probe,
                  .content = caf::make_message(reader_flow),
                  .done = done,
                  .overtakes = true,
                  .is_reliable = false,
                  .number_in_stream = number},
                 nullptr);
}

void remote_actor::take_exit(const caf::exit_msg& exit, compat::host_type* host) {
  auto sender = caf::actor_cast<caf::strong_actor_ptr>(exit.source);
  if (sender.get() == ctrl()) sender = nullptr; // anon_send_exit
  send({.kind = call_kind::exit, .sender = std::move(sender), .content = caf::make_message(exit.reason)}, host);
}

// --- what it stands for ---

void remote_actor::learn(const engine_interface& interface) {
  const mutex_lock guard{mutex_};
  bind(interface);
}

const remote_actor::binding& remote_actor::bind(const engine_interface& interface) {
  for (const auto& b : bindings_)
    if (b.interface.handlers.data() == interface.handlers.data() && b.interface.protocol == interface.protocol)
      return b;
  auto p = note_to(source, where.at, actors_protocol(), {}, options.ttl_ms);
  if (const auto own = parse_protocol_id(interface.protocol); own && !where.ref)
    p.message.protocol = options.protocol.value_or(*own);
  p.message.routing = options.routing;
  p.message.transport = options.transport;
  p.message.transport.patient |= options.is_patient.value_or(options.ttl_ms == ttl_default_ms);
  p.reliable = options.reliable;
  p.traced = options.traced;
  p.hedged = options.hedged;
  ++binding_count_;
  return bindings_.emplace_back(binding{interface, std::move(p), next_burst_key()});
}

bool remote_actor::speak_for(const caller_info& who, const caf::weak_actor_ptr& gateway) {
  const mutex_lock guard{mutex_};
  if (!who_) {
    who_ = who;
    gateway_ = gateway;
    if (where.at) channel_->receiver_has_called();
  }
  return who_->id == who.id && who_->node == who.node && gateway_ == gateway;
}

caller_info remote_actor::caller() {
  mutex_lock guard{mutex_};
  if (!who_) return {where.at, where.ref ? where.at : identity{}};
  auto who = *who_;
  guard.unlock();
  if (const auto core = who.node ? nullptr : context_->handles.core()) who.node = core->node_of(who.id);
  return who;
}

caf::weak_actor_ptr remote_actor::gateway() {
  const mutex_lock guard{mutex_};
  return gateway_;
}

// The message itself is always admitted. The cost only shortens what may follow from it.
lineage remote_actor::use() {
  if (!named) return {};
  const auto surplus = static_cast<std::uint64_t>(std::max<std::int64_t>(++surplus_, 0));
  // A handle near the start of a conversation is cheap, so that each of many messages through it can begin an exchange.
  const auto cost = static_cast<int>(std::bit_width(surplus)) * (4 + named.hops / 4);
  auto next = named;
  if (next.hops < hops_max) next.hops = static_cast<std::uint16_t>(std::min<int>(next.hops + cost, hops_max));
  return next;
}

void remote_actor::when(progress point, caf::strong_actor_ptr sender, std::function<void(const caf::error&)> done) {
  send({.kind = call_kind::barrier,
        .sender = std::move(sender),
        .done = [done = std::move(done)](const caf::error& why, compat::host_type*) { done(why); },
        .awaits_departure = point == progress::sent},
       nullptr);
}

// --- encoding ---

bool remote_actor::drops_if_gone(outgoing& message, compat::host_type* host) {
  if (!is_gone() || message.number_in_stream != 0) return false; // a reader has to learn that its stream has ended
  if (!message.request && !message.done) {
    note_dropped(message);
    return where.ref || ends_at_loss || message.kind != call_kind::call; // only an engine can come back
  }
  // A handle for which the table was full has ended at once, although its receiver may be well.
  const auto why = exit_reason();
  fail(std::move(message), why == errc::table_full ? why : caf::make_error(caf::sec::request_receiver_down), host);
  return true;
}

void remote_actor::note_dropped(const outgoing& message) {
  if (message.kind == call_kind::call && logs_next_drop_.exchange(false))
    context_->warn("message_lost", where.at, "the handle is down, because its node could not be reached");
}

expected<bytes> remote_actor::encode_arguments(const outgoing& message) {
  if (message.kind == call_kind::exit)
    return encode_error(message.content.get_as<caf::error>(0), is_scope_of_own_peer());
  if (message.kind != call_kind::call && message.number_in_stream == 0) return bytes{};
  return hanse::encode_message(message.content, std::exchange(argument_buffer, {}));
}

void remote_actor::recycle(bytes&& arguments) noexcept {
  if (arguments.capacity() <= kept_buffer_max) argument_buffer = std::move(arguments);
}

const remote_actor::plan& remote_actor::plan_for(outgoing& message, bytes& arguments, passed_handles passed,
                                                 call_form form) {
  const auto* how = &usual_plan_for(message, form);
  if (how->delegated) note_passed(passed, how->delegated->where.at, how->delegated->use());
  if (named || !passed.empty() || message.deadline_ms != 0 || message.number_in_stream != 0 || message.query != 0) {
    thread_local plan special;
    special = *how;
    special.header.named = use();
    special.header.passed = std::move(passed);
    special.header.has_deadline = message.deadline_ms != 0;
    special.header.position.number = message.number_in_stream;
    if (message.query != 0) special.header.handler = message.query;
    special.encoded_header = encode(special.header);
    how = &special;
  }
  if (how->handler && !where.ref) name_if_ambiguous(arguments, *how->handler, how->by->interface.handlers);
  message.content = {};
  return *how;
}

/// Each thread remembers its last plan for a handle, because an actor often sends many similar messages. A sweep of the
/// table makes it plan again, which renews the sender's reference.
const remote_actor::plan& remote_actor::usual_plan_for(const outgoing& message, call_form form) {
  const auto types = message.content.types();
  const std::tuple key{static_cast<const void*>(context_.get()),
                       context_->handles.epoch(),
                       serial,
                       binding_count_.load(),
                       message.kind,
                       message.sender ? message.sender->id() : 0,
                       message.sender.get(),
                       types.data(),
                       form};
  thread_local std::vector<std::pair<std::remove_const_t<decltype(key)>, plan>> plans(kept_plans);
  auto& [last_key, last] = plans[serial % kept_plans];
  if (key == last_key) return last;
  plan made;
  {
    const mutex_lock guard{mutex_};
    for (const auto& b : bindings_)
      for (const auto& h : b.interface.handlers)
        if (!made.handler && message.kind == call_kind::call && h.arguments.compare(types) == 0)
          made = {.by = &b, .handler = &h};
    if (!made.by) made.by = &bind({});
  }
  made.header = {.kind = message.kind, .target = where.ref, .form = form};
  name_sender(made, message.sender);
  // A result<caf::message> stands for results of any types, so the answer has to name them.
  if (made.handler && !where.ref && made.handler->results.compare(caf::make_type_id_list<caf::message>()) != 0)
    made.header.handler = made.handler->name;
  else if (message.kind == call_kind::call)
    made.header.types = names_of(types, ";");
  made.encoded_header = encode(made.header);
  last_key = key;
  return last = std::move(made);
}

void remote_actor::name_sender(plan& how, const caf::strong_actor_ptr& sender) {
  auto& handles = context_->handles;
  auto& named_sender = how.header.sender;
  const auto* through = channel_->connected();
  how.delegated = of(sender);
  named_sender = handles.address_of_sender(sender);
  // An own peer believes what this node says of senders. So a delegated message must not become anonymous, and a
  // stranger's claim to be one of this node's actors must not become this node's word.
  if (how.delegated && (!named_sender || (named_sender->at == context_->services->self && !how.delegated->home_node &&
                                          context_->channels->has_own_peers()))) {
    named_sender = through ? std::optional{actor_address{{}, unnamed_sender}} : std::nullopt;
    return;
  }
  if (!named_sender) return;
  if (through && through->wants_homes()) handles.tell_home(how.home_of_sender, *named_sender, sender);
  if (is_chosen_ && !how.delegated) handles.note_call(*named_sender, where.at);
  if (named_sender->at == source) named_sender->at = {};
}

post remote_actor::make_post(const outgoing& message, const plan& how, byte_view arguments,
                             std::function<void(const error&)> on_loss) {
  const bool is_tell = message.is_one_way_call();
  auto body = is_tell ? in_node->new_body() : std::make_shared<bytes>();
  if (on_loss) body = with_loss_report(std::move(body), std::move(on_loss));
  body->reserve(how.encoded_header.size() + arguments.size());
  append(*body, how.encoded_header);
  append(*body, arguments);

  auto p = how.by->pattern;
  p.message.kind = is_tell ? message_kind::tell : message_kind::ask;
  p.message.body = shared_bytes::sharing(std::move(body));
  p.reliable = message.is_reliable.value_or(options.reliable);
  p.is_broadcast = is_tell && options.broadcasts;
  p.message.trace = message.trace.trace;
  p.parent_span = message.trace.parent_span;
  if (message.request) p.message.set_idempotency_key(options.idempotency_key);
  // A deadline is final. Without one, a request waits for as long as its engine works, and for as long as its link
  // makes progress.
  p.is_patient = !is_tell && message.deadline_ms == 0;
  p.message.transport.patient &= message.deadline_ms == 0;
  if (message.deadline_ms != 0) p.message.ttl_ms = ttl_until(message.deadline_ms);
  // Calls wait behind a probe that is as reliable as the handle, so a stop has to wait for that probe, too.
  const bool holds_calls_back = message.kind == call_kind::probe && !message.is_reliable.has_value();
  p.delays_stop = is_tell || holds_calls_back || message.kind == call_kind::exit;
  p.ends_with_link = !is_tell && message.number_in_stream != 0; // see check_stream
  return p;
}

std::uint32_t remote_actor::ttl_until(time_ms deadline_ms) const {
  return static_cast<std::uint32_t>(deadline_ms - std::min(deadline_ms - 1, context_->services->now_ms()));
}

// --- outcomes ---

std::size_t remote_actor::await_answer(post& p, outgoing&& message, const plan& how, compat::host_type* host) {
  mutex_lock guard{mutex_};
  if (!options.reliable && pending_.size() >= proxy_pending_max) { // the router limits reliable messages
    guard.unlock();
    fail(std::move(message), to_caf(error{errc::queue_full, "too many requests wait for answers"}), host);
    return 0;
  }
  p.token = ++last_token_;
  p.reply_to = handle();
  pending_.emplace(p.token, pending{std::move(message), how.by, how.handler});
  return pending_.size();
}

void remote_actor::take_answer(const answer& a, compat::host_type* host) {
  if (a.token == 0) { // of a burst
    if (!a.fault) return;
    if (a.fault->code != errc::queue_full) channel_->receiver_may_have_changed();
    return fail({}, to_caf(*a.fault), host);
  }
  mutex_lock guard{mutex_};
  auto found = pending_.extract(a.token);
  guard.unlock();
  if (found.empty()) return;
  const auto* watcher = engine_watcher::current;
  const cause_scope answered{watcher ? watcher->outcome_of(source, a.id) : 0};
  finish(std::move(found.mapped()), a, host);
}

void remote_actor::finish(pending&& entry, const answer& a, compat::host_type* host) {
  const auto call = entry.message.request ? read_call(a.body.view()) : checked_call{};
  auto responder = entry.message.request ? responder_of(a, call) : nullptr;
  if (a.fault) {
    const auto outcome = outcome_of(*a.fault);
    auto why = channel_->translate(*this, error_of(*a.fault, entry.by->interface.errors), outcome);
    return fail(std::move(entry.message), context_->dials.explain(where.at, std::move(why)), host, outcome,
                std::move(responder));
  }
  if (entry.message.reply) *entry.message.reply = a;
  if (entry.message.done) return entry.message.done({}, host);
  if (!entry.message.request) return;
  auto results = call ? read_answer(entry, a, *call) : call.error();
  if (results && results->match_elements<caf::error>())
    return fail(std::move(entry.message), results->get_as<caf::error>(0), host, request_outcome::failed,
                std::move(responder));
  if (results)
    return compat::respond(std::move(entry.message.request), std::move(responder), std::move(*results), host);
  const error why{errc::in_doubt,
                  "the request was handled, but its answer cannot be read: " + to_string(results.error())};
  fail(std::move(entry.message), to_caf(why), host, request_outcome::in_doubt);
}

/// Returns the sender of a response. That is this proxy, unless an own peer says that another actor has answered.
caf::strong_actor_ptr remote_actor::responder_of(const answer& a, const expected<checked_call>& call) {
  auto* const through = channel_->connected();
  if (!through || !through->wants_homes() || a.node != through->peer) {
    hides_responders_.store(true, std::memory_order_relaxed);
    return handle();
  }
  if (!call || !call->header.sender) return handle();
  const auto& address = *call->header.sender;
  const provenance from{{a.from, a.node}, named, call->header.passed};
  auto& handles = context_->handles;
  auto found = address.at ? handles.handle_of(address, nullptr, source, {}, a.node, from.of(address.at),
                                              handle_origin::of_message(through))
                          : errc::not_found;
  return found ? std::move(*found) : handles.sender_of(std::nullopt, {a.from, a.node}, source, {}, from, through);
}

expected<caf::message> remote_actor::read_answer(const pending& request, const answer& a, const checked_call& call) {
  message_scope scope{*context_, source, channel_->connected()};
  scope.peer = a.node ? a.node : a.from;
  const auto& header = call.header;
  auto results = call.arguments;
  const provenance from{{a.from, a.node}, named, header.passed};
  scope.from = &from;
  if (header.kind == call_kind::failure) {
    auto why = decode_error(results);
    if (!why) return errc::bad_value;
    return caf::make_message(std::move(why));
  }
  piece_store::whole large;
  if (header.transfer) {
    HANSE_TRY(large, context_->pieces.take(header.transfer));
    results = large.body;
  }
  if (request.handler && !header.types) return decode_results(request.handler->results, results);
  HANSE_TRY(const auto types, types_named(header.types.value_or("")));
  return hanse::decode_message(types, results);
}

/// An unexpected error ends a CAF actor. So the sender of a one-way message gets it only if it has asked for that, or
/// has tried to end the receiver.
void remote_actor::fail(outgoing message, caf::error why, compat::host_type* host, request_outcome outcome,
                        caf::strong_actor_ptr responder) {
  if (message.request) {
    if (why && why.context().empty() && outcome != outcome_of_request(nullptr, why)) why = with_empty_text(why);
    context_->outcomes.add(id(), why, outcome);
    return compat::respond(std::move(message.request), responder ? std::move(responder) : handle(),
                           caf::make_message(std::move(why)), host);
  }
  if (message.done) return message.done(why, host);
  const bool is_call = message.kind == call_kind::call;
  if (!is_call && (why == errc::engine_down || why == errc::cancelled)) return; // it has ended anyway
  if (ends_at_loss && is_call && where.at && outcome != request_outcome::failed) report_loss(why, host);
  if (is_call) logs_next_drop_ = false; // this loss is reported below
  const bool is_refused_exit = message.kind == call_kind::exit && why == errc::permission_denied;
  if (message.sender && (options.reports_failures || is_refused_exit))
    compat::deliver(message.sender, handle(), caf::make_message_id(), caf::make_message(std::move(why)), host);
  else
    context_->warn(is_call ? "message_lost" : "link_or_exit_failed", where.at ? where.at : caller().id, to_string(why));
}

/// The end of the receiver is reported with its own reason. A probe tells whether that end has caused a doubt.
void remote_actor::report_loss(const caf::error& why, compat::host_type* host) {
  const auto fire = [this, why](const caf::error& cause, compat::host_type* later) {
    is_probing_loss_ = false;
    if (has_ended_ || cause == errc::engine_down) return;
    for (const auto& same : context_->handles.equals_of(handle())) of(same)->lose_touch(why, later);
  };
  if (why != errc::in_doubt || has_ended_)
    fire(why, host);
  else if (!is_probing_loss_.exchange(true))
    channel_->send(*this, {.kind = call_kind::probe, .done = fire, .overtakes = true, .is_reliable = false}, host);
}

} // namespace hanse::internal
