// Delivers the messages of other nodes to one engine, or to the actors behind the references of a node. See
// proxies.hpp.
#include "hanse/actors/base/held_host.hpp"
#include "hanse/actors/engine/internal/calls.hpp"
#include "hanse/actors/engine/internal/description.hpp"
#include "hanse/actors/engine/internal/handle_scope.hpp"
#include "hanse/actors/engine/internal/local_engines.hpp"
#include "hanse/actors/engine/internal/remote_actor.hpp"
#include "hanse/actors/engine/internal/request_book.hpp"
#include "hanse/actors/engine/internal/type_names.hpp"
#include "hanse/actors/engine/proxies.hpp"
#include "hanse/actors/engine/signed_bodies.hpp"
#include "hanse/actors/turns/durable_engine.hpp"

#include <caf/system_messages.hpp>

namespace hanse {
namespace {

using internal::open_request;

constexpr std::size_t numbered_senders_max = 4096; ///< durable senders whose repetitions a gateway recognises
/// While an engine keeps up, the gateway sets a mark only after so many bytes of one-way messages. Smaller: more
/// marks, and each costs as much as three messages. Larger: an engine that is stuck holds more memory.
constexpr std::size_t bytes_on_trust_max = 16 * 1024;

bool is_stream_message(std::string_view types) {
  return types.starts_with("caf::stream_") && types.ends_with("_msg") && types.find(';') == types.npos;
}

/// The name of a handler in engine_options::handler_callers.
std::string_view rule_name_of(const handler_types& handler) {
  return handler.arguments.empty() ? "" : internal::short_name(compat::type_name(handler.arguments[0]));
}

class engine_gateway final : public compat::proxy {
public:
  engine_gateway(caf::actor_config& config, const node_core& core, caf::strong_actor_ptr engine,
                 std::span<const handler_types> handlers, const identity& id, gateway_options options)
      : compat::proxy(config), requests(core.handles, id, ctrl(), options.durable), core_(core.weak_from_this()),
        table_(core.handles), handlers_(handlers), id_(id), options_(std::move(options)) {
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

  internal::request_book requests;

private:
  /// What the header of a message says, and whom it names. The messages of a burst mostly share it.
  struct addressing {
    byte_view encoded = {};
    caller_info who = {};
    expected<call_header> header = call_header{};
    caf::strong_actor_ptr sender = {}, receiver = {};
    std::uint64_t handler = 0;
    std::optional<std::span<const handler_types>> handlers = {};  ///< of an engine; other actors take any message
    std::optional<std::vector<handler_types>> open_handlers = {}; ///< if some are closed to this caller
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
    if (engine) internal::list_engine(engine, {{id_, table_->services().self}, handlers_, options_.is_leased});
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

  /// Returns the result for a durable sender if the engine must not get its message. A durable engine decides that
  /// itself.
  std::optional<errc> screen(const inbound& in, const outbox_position& position) {
    if (position.number == 0 || !in.delivery || options_.durable) return std::nullopt;
    if (last_numbers_.size() >= numbered_senders_max && !last_numbers_.contains(in.message.source))
      last_numbers_.erase(last_numbers_.begin());
    auto& last = last_numbers_[in.message.source];
    const auto result = screen_number(in.message.kind, position, last);
    if (!result) last = position.number;
    return result;
  }

  /// A durable engine gets a large message whole, so that it waits and is tried again like any other. Pieces need no
  /// turn.
  void queue_for_turns(std::vector<inbound> messages, compat::host_type* host) {
    std::vector<inbound> pieces, others;
    for (auto& in : messages) {
      const auto [encoded, arguments] = split_call(in.message.body.view());
      const bool may_be_large = arguments.empty() || in.message.protocol.name == actors_protocol().name;
      auto header = in.count == 1 && may_be_large ? decode_call_header(encoded) : call_header{};
      if (header && header->kind == call_kind::call && header->transfer) join_pieces(in, *header);
      (header && header->kind == call_kind::piece && !in.delivery ? pieces : others).push_back(std::move(in));
    }
    if (!pieces.empty()) take(pieces, host);
    options_.durable->push(std::move(others));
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

  void take(std::vector<inbound>& messages, compat::host_type* next) {
    held_host host{home_system(), next};
    internal::handle_scope scope{*table_, id_};
    addressing to;
    unmarked tells;
    for (auto& in : messages) {
      const caller_info who{in.message.source, in.peer};
      scope.peer = who.node ? who.node : who.id;
      bool is_new_caller = who.id != to.who.id || who.node != to.who.node;
      for_each_in_burst(in.message, in.count, [&](message_id id, byte_view body) {
        const auto [header, payload] = split_call(body);
        if (std::exchange(is_new_caller, false) || !equal(header, to.encoded)) to = read_header(header, who);
        if (to.receiver != tells.receiver) mark(std::exchange(tells, {to.receiver, {}}), &host);
        if (tells.credits.empty() || tells.credits.back() != in.credit) tells.credits.push_back(in.credit);
        tells.size_bytes += body.size();
        take_one(in, id, to, payload, tells.credits, &host);
      });
    }
    mark(std::move(tells), &host);
  }

  addressing read_header(byte_view encoded, const caller_info& who) {
    addressing to{encoded, who};
    if (!encoded.empty()) to.header = decode_call_header(encoded);
    if (!to.header) return to;
    const auto& h = *to.header;
    if (h.kind == call_kind::probe || h.kind >= call_kind::hold) return to;
    to.handler = h.types ? internal::handler_name(*h.types) : h.handler;
    to.receiver = is_for_references() ? table_->actor_of(h.target) : engine();
    if (!to.receiver) return to;
    to.sender = table_->sender_of(h.sender, who, id_, caf::weak_actor_ptr{ctrl()});
    if (!is_for_references())
      to.handlers = handlers_;
    else if (const auto info = internal::engine_info_of(to.receiver); info.is_engine()) // the end of a stream
      to.handlers = info.handlers;
    if (options_.access && who.node) to.open_handlers = handlers_open_to(who); // an event has no node, and is no call
    return to;
  }

  /// The router has refused calls that begin with the name of a closed handler. This keeps out all others, too.
  std::optional<std::vector<handler_types>> handlers_open_to(const caller_info& who) const {
    const auto closed = options_.access->closed_handlers(who.id, who.node);
    if (closed.empty()) return std::nullopt;
    std::vector<handler_types> open;
    for (const auto& h : handlers_)
      if (std::ranges::count(closed, rule_name_of(h)) == 0) open.push_back(h);
    return open;
  }

  /// Keeps the credit of one-way messages until the receiver has handled them.
  void mark(unmarked tells, compat::host_type* host) {
    if (!tells.receiver || tells.credits.empty()) return;
    const bool keeps_up = !is_for_references() && !options_.durable && requests.size() == 0;
    if (keeps_up && (bytes_on_trust_ += tells.size_bytes) <= bytes_on_trust_max) return;
    bytes_on_trust_ = 0;
    answer_after_mailbox(tells.receiver, {.credits = std::move(tells.credits)}, host);
  }

  void answer_after_mailbox(const caf::strong_actor_ptr& receiver, open_request r, compat::host_type* host) {
    auto done = [gateway = caf::weak_actor_ptr{ctrl()}, number = requests.open(std::move(r))](bool is_handled) {
      if (const auto alive = gateway.lock())
        static_cast<engine_gateway*>(alive->get())
            ->requests.answered(number, {}, is_handled ? alive : nullptr, nullptr);
    };
    internal::after_mailbox(receiver, std::move(done), host);
  }

  void take_one(inbound& in, message_id id, const addressing& to, byte_view payload, std::vector<credit_ptr>& credits,
                compat::host_type* host) {
    const auto as_request = [&] {
      open_request r{in.message, std::exchange(credits, {}), std::move(in.delivery), !to.encoded.empty(),
                     to.header && to.header->types};
      r.message.id = id;
      r.message.body = {};
      return r;
    };
    const bool is_awaited = in.message.kind == message_kind::ask || in.delivery;
    const auto refuse = [&](const error& why) {
      table_->services().refuse("call_refused", to.who.id, why);
      if (is_awaited)
        requests.fail(as_request(), why, host);
      else if (why.code != errc::engine_down)
        table_->warn("message_refused", to.who.id, to_string(why));
    };
    if (!to.header) return refuse(to.header.error());
    const auto kind = to.header->kind;
    if (!to.receiver && kind != call_kind::probe && kind < call_kind::hold)
      return refuse({errc::engine_down, "the engine has ended"});
    if (const auto result = screen(in, to.header->position))
      return requests.report_handled(as_request(), *result, host);
    if (kind == call_kind::barrier) return answer_after_mailbox(to.receiver, as_request(), host);
    if (kind != call_kind::call) {
      const auto done = take_control(to, payload, host);
      if (!done) return refuse(done.error());
      if (is_awaited) requests.finish(as_request(), {}, host);
      return;
    }
    if (to.handlers && internal::asks_for_description(payload)) {
      auto description = internal::describe_handlers(*to.handlers, &home_system());
      return requests.finish(as_request(), caf::make_message(std::move(description)), host);
    }
    // A header could make the engine handle something else than the question that it signs.
    const bool may_sign = options_.key && in.message.kind == message_kind::ask && to.encoded.empty();
    const auto question = may_sign ? internal::question_in(payload) : std::nullopt;
    expected<internal::piece_store::whole> large = internal::piece_store::whole{};
    if (to.header->transfer) large = table_->pieces.take(to.header->transfer);
    if (!large) return refuse(large.error());
    auto call = decode(to, large->room ? byte_view{large->arguments} : question.value_or(payload));
    if (!call && options_.durable) options_.durable->set_unreadable(call.error());
    if (!call) return refuse(call.error());
    // A one-way message is delivered as a request if the gateway needs its result, or must keep it from a caller that
    // takes no messages. A blocking actor would not run the action of `mark`.
    const bool takes_results = to.header->sender.has_value();
    // Any caller can name another engine as the sender. That engine might take our error for its supervisor's.
    const auto& named = to.header->sender;
    const bool names_other_engine = named && named->at && named->at != to.who.id && !named->ref;
    const bool has_stray_result =
        names_other_engine || (!takes_results && (!call->handler || !call->handler->results.empty()));
    const bool is_blocking = compat::is_blocking(to.receiver);
    auto mid = caf::make_message_id();
    if (is_awaited || has_stray_result || is_blocking) {
      auto r = as_request();
      if (in.message.kind != message_kind::ask && takes_results) r.result_to = to.sender;
      r.withholds_error = names_other_engine;
      r.may_stay_unread = is_blocking && !is_awaited;
      if (question)
        r.sign = [key = *options_.key, protocol = in.message.protocol, asked = to_bytes(*question)](byte_view results) {
          return internal::sign_answer(key, protocol, asked, results);
        };
      if (call->content.match_elements<caf::error>() && !is_blocking) // CAF handles it without an answer
        requests.finish(r, {}, host);
      else
        mid = caf::make_message_id(requests.open(std::move(r)));
    }
    compat::deliver(to.receiver, to.sender, mid, std::move(call->content), host);
    if (large->room)
      internal::after_mailbox(
          to.receiver, [room = std::move(large->room)](bool) {}, host);
  }

  expected<internal::decoded_call> decode(const addressing& to, byte_view arguments) {
    const auto& h = *to.header;
    const auto names = h.types ? std::string_view{*h.types} : std::string_view{};
    const bool is_error = names == compat::type_name<caf::error>();
    if (to.open_handlers && !is_error) {
      auto call = internal::decode_call(*to.open_handlers, arguments, to.handler);
      if (call) return call;
      return error{errc::permission_denied,
                   "some handlers are closed to this caller, and of the others: " + call.error().detail};
    }
    if (to.handlers && !is_error && !(is_for_references() && is_stream_message(names)))
      return internal::decode_call(*to.handlers, arguments, to.handler);
    HANSE_TRY(const auto types, internal::types_named(names));
    HANSE_TRY(auto content, decode_message(types, arguments));
    if (is_error && !may_end(to))
      return error{errc::permission_denied, "only a supervisor may send an engine an error, which would end it: " +
                                                to_string(content.get_as<caf::error>(0))};
    return internal::decoded_call{std::move(content)};
  }

  /// An actor that is no engine can be ended by all that were given its reference.
  bool may_end(const addressing& to) const {
    if (!to.handlers) return true;
    // The program's own handle ends any other local engine directly. That of a durable one comes this way.
    if (options_.durable && to.who.id == table_->services().self) return true;
    return std::ranges::any_of(options_.supervisors,
                               [&to](const identity& id) { return id && (id == to.who.id || id == to.who.node); });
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
    } else if (!may_end(to)) {
      return error{errc::permission_denied, "only the supervisors of an engine may end it or link it to themselves; "
                                            "name them in engine_options::supervisors"};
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
    if (!is_for_references() || to.who.id != to.who.node) return errc::wrong_signer;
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
  std::map<identity, std::uint64_t> last_numbers_; ///< by sender; only the router's thread uses it
  std::atomic<std::size_t> bytes_on_trust_{0};     ///< since the last mark
  std::mutex mutex_;                               ///< guards the engine
  caf::strong_actor_ptr engine_;
};

} // namespace

caf::strong_actor_ptr make_gateway(const node_core& core, caf::strong_actor_ptr engine,
                                   std::span<const handler_types> handlers, const identity& id,
                                   gateway_options options) {
  return compat::make_proxy<engine_gateway>(core.system, core.system.next_actor_id(), core, std::move(engine), handlers,
                                            id, std::move(options));
}

expected<std::shared_ptr<const engine_access>> internal::access_of(const node_core& core, access_rules rules,
                                                                   std::span<const handler_types> handlers) {
  for (const auto& [name, callers] : rules.handler_callers) {
    if (handlers.empty() || std::ranges::count(handlers, name, rule_name_of) > 0) continue;
    auto why = "handler_callers names \"" + name + "\", but the engine's handlers are:";
    for (const auto& h : handlers) why.append(" ").append(rule_name_of(h));
    return error{errc::bad_config, std::move(why)};
  }
  const auto level_of = [weak = core.weak_from_this()](const identity& domain, const identity& node) {
    const auto alive = weak.lock();
    return alive ? alive->level_of(domain, node) : level_none;
  };
  return engine_access::make(std::move(rules), core.services->self, core.groups, level_of);
}

std::size_t open_requests(const caf::strong_actor_ptr& gateway) {
  auto* known = gateway ? dynamic_cast<engine_gateway*>(gateway->get()) : nullptr;
  if (!known) return 0; // an engine in a client counts its own
  known->end_trust();
  return known->requests.size();
}

void internal::forget_request(const caf::strong_actor_ptr& gateway, caf::message_id request) {
  static_cast<engine_gateway*>(gateway->get())->requests.forget(request.request_id().integer_value());
}

void internal::answer_through(const caf::weak_actor_ptr& gateway, caf::mailbox_element& response,
                              compat::host_type* host) {
  if (const auto alive = gateway.lock())
    static_cast<engine_gateway*>(alive->get())
        ->requests.answered(response.mid.request_id().integer_value(), response.payload, response.sender, host);
}

} // namespace hanse
