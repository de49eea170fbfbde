// Delivers the messages of other nodes to one engine, or to the actors behind the references of a node. See
// proxies.hpp. The engine's gate decides which of them are admitted (protocols/routing/gate.hpp).
#include "hanse/actors/caf_private/held_host.hpp"
#include "hanse/actors/caf_private/sliced_actor.hpp"
#include "hanse/actors/engine/internal/calls.hpp"
#include "hanse/actors/engine/internal/description.hpp"
#include "hanse/actors/engine/internal/engine_rules.hpp"
#include "hanse/actors/engine/internal/handle_scope.hpp"
#include "hanse/actors/engine/internal/local_engines.hpp"
#include "hanse/actors/engine/internal/remote_actor.hpp"
#include "hanse/actors/engine/internal/request_book.hpp"
#include "hanse/actors/engine/internal/sender_numbers.hpp"
#include "hanse/actors/engine/internal/session_table.hpp"
#include "hanse/actors/engine/internal/type_names.hpp"
#include "hanse/actors/engine/proxies.hpp"
#include "hanse/actors/engine/signed_bodies.hpp"
#include "hanse/actors/turns/durable_engine.hpp"
#include "hanse/protocols/wire/internal/stream_calls.hpp"

#include <caf/system_messages.hpp>

namespace hanse {
namespace {

using internal::open_request;

/// While an engine keeps up, the gateway sets a mark only after so many bytes of one-way messages. Smaller: more
/// marks, and each costs as much as three messages. Larger: an engine that is stuck holds more memory.
constexpr std::size_t bytes_on_trust_max = 16 * 1024;

bool is_error_message(const call_header& h) {
  return h.kind == call_kind::call && h.types && *h.types == compat::type_name<caf::error>();
}

/// Whether the message is for an actor, and not for its gateway.
bool needs_receiver(call_kind kind) {
  return kind != call_kind::probe && kind < call_kind::hold;
}

class engine_gateway final : public compat::proxy {
public:
  engine_gateway(caf::actor_config& config, const node_core& core, caf::strong_actor_ptr engine,
                 std::span<const handler_types> handlers, const identity& id, gateway_options options)
      : compat::proxy(config), requests(core.handles, id, ctrl(), options.durable, options.access),
        core_(core.weak_from_this()), table_(core.handles), handlers_(handlers), id_(id), options_(std::move(options)),
        gate_(
            std::make_shared<internal::gate>(internal::gate{core.services->self, options_.access, options_.supervisors,
                                                            options_.durable != nullptr, !is_for_references()})) {
    replace(std::move(engine));
  }
  ~engine_gateway() override { replace(nullptr); }

  const char* name() const override { return "hanse.gateway"; }

  bool enqueue(caf::mailbox_element_ptr what, compat::host_type* host) override {
    auto& content = what->payload;
    const bool is_queued = options_.durable && durable_engine::current() != options_.durable.get();
    if (content.match_elements<std::vector<inbound>>() && is_queued)
      queue_for_turns(std::move(content.get_mutable_as<std::vector<inbound>>(0)), host);
    else if (content.match_elements<std::vector<inbound>>())
      take(content.get_mutable_as<std::vector<inbound>>(0), host);
    else if (content.match_elements<caf::strong_actor_ptr>()) // the engine was restarted
      replace(content.get_as<caf::strong_actor_ptr>(0));
    else if (content.match_elements<stop_atom, caf::error>())
      stop(host);
    else if (content.match_elements<tick_atom>())
      requests.expire(is_for_references() || engine(), host);
    return true;
  }

  /// Releases the engine.
  void kill_proxy(compat::host_type*, caf::error) override { replace(nullptr); }

  /// Makes `requests` cover all messages that were delivered so far.
  void end_trust() {
    const auto receiver = engine();
    if (bytes_on_trust_.exchange(0) > 0 && receiver) answer_after_mailbox(receiver, {}, nullptr);
  }

  void check_events(const identity& topic, bool is_checked) {
    const std::lock_guard guard{mutex_};
    if (is_checked)
      checked_topics_.insert(topic);
    else
      checked_topics_.erase(topic);
  }

  /// Delivers messages of the router, or those that have come `through` a session.
  void take(std::vector<inbound>& messages, compat::host_type* next, internal::session* through = nullptr) {
    held_host host{home_system(), next};
    internal::handle_scope scope{*table_, id_};
    addressing to;
    scope.from = &to.from;
    scope.in_session = through;
    unmarked tells;
    for (auto& in : messages) {
      const caller_info who{in.message.source, in.peer};
      scope.peer = who.node ? who.node : who.id;
      bool is_new_caller = who.id != to.who.id || who.node != to.who.node;
      for_each_in_burst(in.message, in.count, [&](message_id id, byte_view body) {
        const auto [header, payload] = split_call(body);
        if (std::exchange(is_new_caller, false) || !equal(header, to.encoded))
          to = admit(header, body, who, in.message.destination, through);
        if (to.receiver != tells.receiver) mark(std::exchange(tells, {to.receiver, {}}), &host);
        if (tells.credits.empty() || tells.credits.back() != in.credit) tells.credits.push_back(in.credit);
        tells.size_bytes += body.size();
        take_one({in, id, to, payload, tells.credits}, &host);
      });
    }
    mark(std::move(tells), &host);
  }

  const identity& engine_id() const noexcept { return id_; }

  internal::request_book requests;

private:
  /// What the header of a message says, whom it names, and what the gate has decided. The messages of a burst mostly
  /// share it.
  struct addressing {
    byte_view encoded = {};
    caller_info who = {};
    expected<call_header> header = call_header{}; ///< or why the message is refused
    caf::strong_actor_ptr sender = {}, receiver = {};
    std::uint64_t handler = 0;
    std::optional<internal::open_handlers> handlers = {}; ///< of an engine; other actors take any message
    internal::provenance from = {};
    bool is_error = false; ///< the message is a caf::error
    internal::session* through = nullptr;
  };

  /// A message on its way through the gateway.
  struct arrival {
    inbound& in;
    message_id id;
    const addressing& to;
    byte_view payload;
    std::vector<credit_ptr>& credits;

    bool is_awaited() const { return in.message.kind == message_kind::ask || in.delivery || is_only_copy(); }
    bool is_only_copy() const { return in.was_kept && in.peer && in.message.kind == message_kind::tell; }

    /// The request takes over the credits and the delivery.
    open_request as_request() const {
      open_request r{{in.message, std::exchange(credits, {}), in.delivery, in.peer, payload.size(), in.deadline_ms},
                     !to.encoded.empty(),
                     to.header && to.header->types};
      r.is_only_copy = is_only_copy();
      if (to.through) r.in_session = to.through->shared_from_this();
      r.message.id = id;
      r.message.body = {};
      return r;
    }
  };

  /// One-way messages that were delivered, and whose credit no request holds yet.
  struct unmarked {
    caf::strong_actor_ptr receiver;
    std::vector<credit_ptr> credits;
    std::size_t size_bytes = 0;
  };

  bool is_for_references() const noexcept { return id_ == table_->services().self; }

  caf::strong_actor_ptr engine() {
    const std::lock_guard guard{mutex_};
    return engine_;
  }

  void replace(caf::strong_actor_ptr engine) {
    if (engine) internal::list_engine(engine, {{id_, table_->services().self}, handlers_, options_.is_leased, gate_});
    std::unique_lock guard{mutex_};
    engine.swap(engine_);
    guard.unlock(); // the former engine may end now, and answer its open requests
    if (!engine) return;
    internal::unlist_engine(engine, id_);
    if (const auto core = core_.lock()) core->forget_local(id_, engine);
  }

  void stop(compat::host_type* host) {
    if (options_.durable)
      options_.durable->close();
    else
      requests.abandon(host);
    replace(nullptr);
  }

  /// A durable engine gets a large message whole, so that it waits and is tried again like any other. Pieces need no
  /// turn.
  void queue_for_turns(std::vector<inbound> messages, compat::host_type* host) {
    std::vector<inbound> pieces;
    auto kept = messages.begin();
    for (auto& in : messages) {
      const bool may_be_large =
          in.message.protocol.name == actors_protocol().name || split_call(in.message.body.view()).arguments.empty();
      const auto call = internal::read_call(in.count == 1 && may_be_large ? in.message.body.view() : byte_view{});
      if (call && call->header.kind == call_kind::call && call->header.transfer) join_pieces(in, call->header);
      if (call && call->header.kind == call_kind::piece && !in.delivery)
        pieces.push_back(std::move(in));
      else if (auto& place = *kept++; &place != &in)
        place = std::move(in);
    }
    messages.erase(kept, messages.end());
    if (!pieces.empty()) take(pieces, host);
    options_.durable->push(std::move(messages));
  }

  /// If the pieces are gone, the message stays as it is, and its turn refuses it.
  void join_pieces(inbound& in, call_header header) {
    auto large = table_->pieces.take(std::exchange(header.transfer, {}));
    if (!large) return;
    auto body = encode(header);
    append(body, large->arguments);
    in.message.body = shared_bytes{std::move(body)};
    in.credit = std::make_shared<credit>([room = std::move(large->room)](std::uint32_t) {});
  }

  addressing admit(byte_view encoded, byte_view body, const caller_info& who, const identity& destination,
                   internal::session* through) {
    addressing to{.encoded = encoded, .who = who, .through = through};
    if (auto call = internal::read_call(body))
      *to.header = std::move(call->header);
    else
      to.header = call.error();
    if (!encoded.empty() && !who.node) to.header = error{errc::bad_type, "an event has no call header"};
    if (!to.header) return to;
    const auto& h = *to.header;
    to.is_error = is_error_message(h);
    const auto receiver = !needs_receiver(h.kind) ? nullptr
                          : is_for_references()   ? table_->actor_of(h.target)
                                                  : engine();
    // A reference leads to an engine if that is the end of a stream. The reference admits the stream's own messages.
    const auto behind = is_for_references() && receiver && !internal::is_stream_message(h)
                            ? internal::engine_info_of(receiver)
                            : internal::local_engine_info{};
    const auto decided =
        who.node ? ask(behind.is_engine() ? *behind.rules : *gate_, h, who) : ask_about_event(who.id, destination);
    if (!decided) to.header = decided.why;
    if (!decided || !receiver) return to;
    to.receiver = receiver;
    to.handler = h.types ? internal::handler_name(*h.types) : h.handler;
    if (!is_for_references() || behind.is_engine())
      to.handlers.emplace(is_for_references() ? behind.handlers : handlers_, decided);
    to.from = {{who.id, who.node}, table_->next_hop(h.named, {id_, h.target}), h.passed};
    to.sender = table_->sender_of(h.sender, who, id_, caf::weak_actor_ptr{ctrl()}, to.from, through);
    return to;
  }

  internal::verdict ask(const internal::gate& rules, const call_header& h, const caller_info& who) const {
    auto v = internal::visit_of(h, {who.id, who.node});
    if (is_error_message(h)) v.what = internal::purpose::supervise;
    if (const auto& sessions = table_->sessions; sessions && sessions->has_own_system()) {
      // The peers of an own system may end any actor, and are no third parties. The engine's rules still hold for them.
      const bool is_among_own = !table_->without_own(v.named);
      if (is_among_own) v.named.hops = 0;
      if (is_among_own && v.what == internal::purpose::supervise && sessions->is_own(who.node))
        v.what = internal::purpose::call;
    }
    v.names_reference &= !is_for_references();
    v.is_awaited = true; // the router knows the engine's requests, and has asked about the pieces
    return rules.decide(v);
  }

  internal::verdict ask_about_event(const identity& publisher, const identity& topic) {
    std::unique_lock guard{mutex_};
    if (!checked_topics_.contains(topic)) return {};
    guard.unlock();
    const auto core = core_.lock();
    if (!core) return {internal::verdict::kind::no, {errc::engine_down, "the node has stopped"}};
    return internal::verdict_on_events(*core, *gate_, publisher);
  }

  /// Keeps the credit of one-way messages until the receiver has handled them.
  void mark(unmarked tells, compat::host_type* host) {
    if (!tells.receiver || tells.credits.empty()) return;
    const bool keeps_up = !is_for_references() && !options_.durable && requests.size() == 0;
    if (keeps_up && (bytes_on_trust_ += tells.size_bytes) <= bytes_on_trust_max) return;
    bytes_on_trust_ = 0;
    answer_after_mailbox(tells.receiver, {{.credits = std::move(tells.credits)}}, host);
  }

  void answer_after_mailbox(const caf::strong_actor_ptr& receiver, open_request r, compat::host_type* host) {
    auto done = [gateway = caf::weak_actor_ptr{ctrl()}, number = requests.open(std::move(r))](bool is_handled) {
      if (const auto alive = gateway.lock())
        static_cast<engine_gateway*>(alive->get())
            ->requests.answered(number, {}, is_handled ? alive : nullptr, nullptr);
    };
    internal::after_mailbox(receiver, std::move(done), host);
  }

  /// See open_calls.hpp.
  void mark_long_polls(const caf::strong_actor_ptr& receiver, std::uint64_t mark, compat::host_type* host) {
    auto done = [gateway = caf::weak_actor_ptr{ctrl()}, mark](bool is_reached) {
      const auto alive = gateway.lock();
      if (alive && is_reached) static_cast<engine_gateway*>(alive->get())->requests.reach(mark);
    };
    internal::after_mailbox(receiver, std::move(done), host);
  }

  void take_one(const arrival& a, compat::host_type* host) {
    const auto& to = a.to;
    if (!to.header) return refuse(a, to.header.error(), host);
    const auto kind = to.header->kind;
    if (!to.receiver && needs_receiver(kind)) return refuse(a, {errc::engine_down, "the engine has ended"}, host);
    if (const auto result = options_.durable ? std::nullopt : numbers_.screen(a.in, to.header->position))
      return requests.report_handled(a.as_request(), *result, host);
    if (kind == call_kind::barrier) return answer_barrier(a, host);
    if (kind == call_kind::call && to.handlers && internal::asks_for_description(a.payload)) {
      const bool is_operator = to.who.id == table_->services().self && !to.header->named;
      const auto describe = is_operator ? internal::describe_for_operator : internal::describe_handlers;
      auto description = describe(to.handlers->list(), &home_system());
      return requests.finish(a.as_request(), caf::make_message(std::move(description)), host);
    }
    if (kind == call_kind::probe && a.is_awaited()) return answer_probe(a, host);
    if (kind == call_kind::call && to.header->form != call_form::with_result &&
        a.in.message.kind == message_kind::tell && !options_.durable)
      return take_one_way_calls(a, host);
    const auto done = kind == call_kind::call ? take_call(a, host) : take_control(to, a.payload, host);
    if (!done) return refuse(a, done.error(), host);
    if (kind != call_kind::call && a.is_awaited()) requests.finish(a.as_request(), {}, host);
  }

  void answer_barrier(const arrival& a, compat::host_type* host) {
    auto r = a.as_request();
    if (a.to.header->handler != internal::asks_for_room || !a.to.through || !a.to.through->has_ample_room())
      return answer_after_mailbox(a.to.receiver, std::move(r), host);
    a.credits = std::exchange(r.credits, {}); // the earlier messages are still in the mailbox
    requests.finish(r, {}, host);
  }

  /// A probe with a number checks a stream; see remote_streams.
  void answer_probe(const arrival& a, compat::host_type* host) {
    const auto& h = *a.to.header;
    if (const auto reader = h.position.number != 0 ? table_->actor_of(h.target) : nullptr) {
      const auto flow = decode_body<std::uint64_t>(a.payload);
      if (flow && !table_->streams.check(reader, std::get<0>(*flow), h.position.number, host))
        return requests.fail(a.as_request(), fault_of({errc::truncated, "a part of the stream was lost"}), host);
    }
    const bool has_sessions = table_->sessions && !options_.durable && (h.target || !is_for_references());
    const bool offers_session = h.handler == internal::asks_for_session && has_sessions;
    requests.finish(a.as_request(), offers_session ? caf::message{} : caf::make_message(takes_bursts()), host);
  }

  /// A burst has one result, which a mark in the mailbox gives.
  bool takes_bursts() {
    const auto receiver = engine();
    return !options_.durable && !(receiver && compat::is_blocking(receiver));
  }

  void take_one_way_calls(const arrival& a, compat::host_type* host) {
    const auto delivery = std::exchange(a.in.delivery, std::nullopt); // no single call is awaited
    const auto done = a.to.header->form == call_form::burst ? take_burst(a, host) : take_call(a, host);
    a.in.delivery = delivery;
    if (!done) return refuse(a, done.error(), host);
    if (delivery) answer_after_mailbox(a.to.receiver, a.as_request(), host);
  }

  /// Delivers the calls that can be read, and returns the first error.
  expected<unit> take_burst(const arrival& a, compat::host_type* host) {
    auto all = ok();
    msgpack_reader calls{a.payload};
    const auto most = a.to.through ? a.id : calls_per_burst_max; // a session has charged its peer for so many
    for (std::size_t count = 0; count < most && calls.peek() == token_kind::blob; ++count)
      if (auto done = take_call({a.in, a.id, a.to, calls.blob(body_size_max), a.credits}, host); !done && all)
        all = std::move(done);
    return all ? calls.finish() : all;
  }

  void refuse(const arrival& a, error why, compat::host_type* host) {
    if (a.in.message.stream && !a.is_awaited() && why.code != errc::engine_down) // its stream has confirmed it
      if (const auto call = internal::read_call(a.in.message.body.view()); call && call->header.target)
        table_->tell_of_refusal(a.to.who.node, call->header.target, why);
    if (a.to.through && !a.is_awaited() && why.code != errc::engine_down)
      if (const auto call = internal::read_call(a.in.message.body.view()); call && call->header.kind == call_kind::call)
        a.to.through->tell_down({id_, call->header.target}, to_caf(why), host);
    if (why.code == errc::permission_denied) why.detail += refused_error_in_words(a);
    table_->services().refuse("call_refused", a.to.who.id, why);
    if (a.is_awaited())
      requests.fail(a.as_request(), fault_of(why), host);
    else if (why.code != errc::engine_down)
      table_->warn("message_refused", a.to.who.id, to_string(why));
  }

  /// If the refused message is an error, nobody else would report it.
  static std::string refused_error_in_words(const arrival& a) {
    if (!a.to.is_error) return {};
    const auto sent = decode_body<caf::error>(a.payload);
    return sent ? "; the error was " + to_string(std::get<0>(*sent)) : std::string{};
  }

  expected<unit> take_call(const arrival& a, compat::host_type* host) {
    const auto& to = a.to;
    // A header could make the engine handle something else than the question that it signs.
    const bool may_sign = options_.key && a.in.message.kind == message_kind::ask && to.encoded.empty();
    const auto question = may_sign ? internal::question_in(a.payload) : std::nullopt;
    internal::piece_store::whole large;
    if (to.header->transfer) {
      HANSE_TRY(large, table_->pieces.take(to.header->transfer));
    }
    auto call = decode(to, large.room ? byte_view{large.arguments} : question.value_or(a.payload));
    const bool is_refused = call.code() == errc::permission_denied && !a.in.was_kept; // its sender still has it
    if (!call && !is_refused && options_.durable) options_.durable->set_unreadable(call.error());
    if (!call) return call.error();
    static_cast<internal::remote_actor*>(to.sender->get())->note_arrival();
    table_->streams.received(call->content, to.header->position.number, to.receiver->id());
    const auto mid = open_request_for(a, *call, question, host);
    auto element = compat::make_element(to.sender, mid, std::move(call->content));
    if (const auto& m = a.in.message; internal::is_followed(m.trace)) {
      const auto context = table_->services().follow({m.trace, internal::receiver_span(m)});
      const internal::trace_scope traced{nullptr, &context};
      deliver_call(a, element, host);
    } else {
      deliver_call(a, element, host);
    }
    if (const auto mark = requests.take_mark()) mark_long_polls(to.receiver, mark, host);
    if (large.room)
      internal::after_mailbox(
          to.receiver, [room = std::move(large.room)](bool) {}, host);
    return ok();
  }

  void deliver_call(const arrival& a, caf::mailbox_element_ptr& call, compat::host_type* host) {
    // A refusal would become the answer to all repetitions of an idempotency key.
    if (options_.refuses_late_requests && a.in.deadline_ms != 0 && !a.in.message.idempotency_key() &&
        call->mid.is_request())
      deliver_unless_late(a.to.receiver, std::move(call), host);
    else
      a.to.receiver->get()->enqueue(std::move(call), host);
  }

  /// CAF cannot take a message out of a mailbox. So an action goes ahead of the request, and turns it into an empty
  /// action if it is late by then. A durable engine gets the request only in its turn, and needs no such action.
  void deliver_unless_late(const caf::strong_actor_ptr& receiver, caf::mailbox_element_ptr request,
                           compat::host_type* host) {
    const auto number = request->mid.request_id().integer_value();
    if (options_.durable || compat::is_blocking(receiver)) {
      if (requests.begin(number, true)) receiver->get()->enqueue(std::move(request), host);
      return;
    }
    const auto queued = std::make_shared<std::atomic<caf::mailbox_element*>>(nullptr); // set once it is in the mailbox
    auto check = [gateway = caf::weak_actor_ptr{ctrl()}, number, queued] {
      const auto alive = gateway.lock();
      auto* next = queued->load();
      if (!alive || static_cast<engine_gateway*>(alive->get())->requests.begin(number, next != nullptr)) return;
      next->sender = nullptr;
      next->mid = caf::make_message_id();
      next->payload = caf::make_message(caf::make_action([] {}));
    };
    compat::deliver(receiver, nullptr, caf::make_message_id(), caf::make_message(caf::make_action(std::move(check))),
                    host);
    auto* element = request.get();
    if (receiver->get()->enqueue(std::move(request), host)) queued->store(element);
  }

  /// Returns the id with which a call is delivered. A one-way message is delivered as a request if the gateway needs
  /// its result, or must keep it from a caller that takes no messages. A blocking actor would not run the action of
  /// `mark`.
  caf::message_id open_request_for(const arrival& a, const internal::decoded_call& call,
                                   std::optional<byte_view> question, compat::host_type* host) {
    const auto& to = a.to;
    const auto& named = to.header->sender;
    // An engine that is only named as the sender would refuse our error, or on Hanse 0.4 take it for its supervisor's.
    const bool names_other_engine = named && named->at && named->at != to.who.id && !named->ref;
    const bool has_stray_result = names_other_engine || (!named && (!call.handler || !call.handler->results.empty()));
    const bool is_blocking = compat::is_blocking(to.receiver);
    const bool is_awaited = a.is_awaited();
    if (!is_awaited && !has_stray_result && !is_blocking) return caf::make_message_id();
    auto r = a.as_request();
    if (r.message.kind != message_kind::ask && named) r.result_to = to.sender;
    r.withholds_error = names_other_engine;
    r.may_stay_unread = is_blocking && !is_awaited;
    if (options_.access && call.handler) r.handler = internal::rule_name_of(*call.handler);
    if (question)
      r.sign = [key = *options_.key, protocol = r.message.protocol, asked = to_bytes(*question)](byte_view results) {
        return internal::sign_answer(key, protocol, asked, results);
      };
    if (is_blocking || !call.content.match_elements<caf::error>())
      return caf::make_message_id(requests.open(std::move(r)));
    requests.finish(r, {}, host); // CAF handles an error without an answer
    return caf::make_message_id();
  }

  static expected<internal::decoded_call> decode(const addressing& to, byte_view arguments) {
    const auto& h = *to.header;
    if (to.handlers && !is_error_message(h)) return to.handlers->decode(arguments, to.handler);
    HANSE_TRY(const auto types, internal::types_named(h.types.value_or("")));
    HANSE_TRY(auto content, decode_message(types, arguments));
    return internal::decoded_call{std::move(content)};
  }

  expected<unit> take_control(const addressing& to, byte_view payload, compat::host_type* host) {
    const auto& h = *to.header;
    switch (h.kind) {
    case call_kind::probe:
      return ok();
    case call_kind::piece:
      table_->sweep_later();
      return table_->pieces.put(h.transfer, payload, internal::handle_scope::now->peer, id_,
                                table_->services().now_ms());
    case call_kind::link:
    case call_kind::unlink:
    case call_kind::exit:
      return take_supervision(to, payload, host);
    case call_kind::hold:
    case call_kind::release:
    case call_kind::down:
      return take_bookkeeping(to, payload, host);
    default:
      return errc::bad_value;
    }
  }

  expected<unit> take_supervision(const addressing& to, byte_view payload, compat::host_type* host) {
    auto& sender = *internal::remote_actor::of(to.sender);
    const auto kind = to.header->kind;
    if (kind == call_kind::unlink) {
      for (const auto& same : table_->equals_of(to.sender)) internal::remote_actor::of(same)->unlink_from(to.receiver);
    } else if (kind == call_kind::link) {
      table_->hold_now(to.sender);
      if (!compat::has_ended(to.receiver)) sender.link_to(to.receiver); // otherwise, its end is reported already
    } else {
      const auto source = sender.where.at ? sender.address() : to.receiver->address();
      compat::deliver(to.receiver, nullptr, caf::make_message_id(),
                      caf::make_message(caf::exit_msg{source, internal::decode_error(payload)}), host);
    }
    return ok();
  }

  /// Takes what another node says about references.
  expected<unit> take_bookkeeping(const addressing& to, byte_view payload, compat::host_type* host) {
    const auto& node = to.who.node;
    if (to.header->kind == call_kind::down) {
      if (to.header->target) table_->down({node, to.header->target}, internal::decode_error(payload), host);
      return ok();
    }
    const auto count = payload.size() / sizeof(reference);
    if (payload.size() % sizeof(reference) != 0 || count > internal::references_per_message_max) return errc::bad_value;
    std::vector<reference> refs(count);
    std::ranges::copy(payload, std::as_writable_bytes(std::span{refs}).begin());
    if (to.header->kind == call_kind::hold)
      table_->hold(node, refs);
    else
      table_->release(node, refs);
    return ok();
  }

  const std::weak_ptr<const node_core> core_;
  const std::shared_ptr<internal::handle_table> table_;
  const std::span<const handler_types> handlers_;
  const identity id_;
  const gateway_options options_;
  const std::shared_ptr<const internal::gate> gate_;
  internal::sender_numbers numbers_;           ///< only the router's thread uses it
  std::atomic<std::size_t> bytes_on_trust_{0}; ///< since the last mark
  std::mutex mutex_;                           ///< guards the members below
  caf::strong_actor_ptr engine_;
  std::set<identity> checked_topics_; ///< whose events count as calls of their publishers
};

} // namespace

caf::strong_actor_ptr make_gateway(const node_core& core, caf::strong_actor_ptr engine,
                                   std::span<const handler_types> handlers, const identity& id,
                                   gateway_options options) {
  return compat::make_proxy<engine_gateway>(core.system, core.system.next_actor_id(), core, std::move(engine), handlers,
                                            id, std::move(options));
}

std::size_t open_requests(const caf::strong_actor_ptr& gateway) {
  auto* known = gateway ? dynamic_cast<engine_gateway*>(gateway->get()) : nullptr;
  if (!known) return 0; // an engine in a client counts its own
  known->end_trust();
  return known->requests.size();
}

void internal::check_events(const caf::strong_actor_ptr& gateway, const identity& topic, bool is_checked) {
  if (auto* known = gateway ? dynamic_cast<engine_gateway*>(gateway->get()) : nullptr)
    known->check_events(topic, is_checked);
}

void internal::forget_request(const caf::strong_actor_ptr& gateway, caf::message_id request) {
  static_cast<engine_gateway*>(gateway->get())->requests.forget(request.request_id().integer_value());
}

std::optional<time_ms> internal::time_left_ms(const caf::weak_actor_ptr& gateway, caf::message_id request) {
  const auto alive = gateway.lock();
  if (!alive) return std::nullopt;
  return static_cast<engine_gateway*>(alive->get())->requests.time_left_ms(request.request_id().integer_value());
}

void internal::deliver_in_session(const caf::strong_actor_ptr& gateway, std::vector<inbound>& messages,
                                  session& through, compat::host_type* host) {
  static_cast<engine_gateway*>(gateway->get())->take(messages, host, &through);
}

identity internal::engine_behind(const caf::strong_actor_ptr& gateway) {
  const auto* known = gateway ? dynamic_cast<engine_gateway*>(gateway->get()) : nullptr;
  return known ? known->engine_id() : identity{};
}

void internal::answer_through(const caf::weak_actor_ptr& gateway, caf::mailbox_element& response,
                              compat::host_type* host) {
  if (const auto alive = gateway.lock())
    static_cast<engine_gateway*>(alive->get())
        ->requests.answered(response.mid.request_id().integer_value(), response.payload, response.sender, host);
}

} // namespace hanse
