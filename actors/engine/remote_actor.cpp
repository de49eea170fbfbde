// See internal/remote_actor.hpp.
#include "hanse/actors/engine/internal/remote_actor.hpp"

#include "hanse/actors/caf_private/sliced_actor.hpp"
#include "hanse/actors/engine/internal/calls.hpp"
#include "hanse/actors/engine/internal/handle_scope.hpp"
#include "hanse/actors/engine/internal/handle_table.hpp"
#include "hanse/actors/engine/internal/type_names.hpp"
#include "hanse/actors/engine/proxies.hpp"
#include "hanse/actors/turns/durable_engine.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <caf/system_messages.hpp>

#include <bit>

namespace hanse::internal {
namespace {

constexpr std::size_t kept_buffer_max = 256 * 1024; ///< bytes that a thread keeps to encode its next message
constexpr std::size_t kept_plans = 251;             ///< for each thread; a prime, because ids come in strides
/// A handle with so many unconfirmed messages asks whether its receiver takes bursts. Fewer: more needless questions.
constexpr std::size_t pending_before_bursts = 64;
/// The unconfirmed reliable messages of a handle's streams have at most so many bytes, and each counts with the least
/// size. Both keep them within the router's window. Smaller: streams are slower on long paths.
constexpr std::size_t stream_bytes_max = 2 * 1024 * 1024, stream_message_bytes_min = 16 * 1024;
constexpr std::array answer_true{std::byte{0x91}, std::byte{0xc3}};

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
caf::error with_context(const caf::error& why) {
  if (why.category() == caf::type_id_v<caf::sec>)
    return caf::make_error(static_cast<caf::sec>(why.code()), std::string{});
  if (why.category() == caf::type_id_v<errc>) return caf::make_error(static_cast<errc>(why.code()), std::string{});
  return why;
}

bytes joined(byte_view header, byte_view arguments) {
  bytes body;
  body.reserve(header.size() + arguments.size());
  append(body, header);
  append(body, arguments);
  return body;
}

} // namespace

remote_actor::remote_actor(caf::actor_config& config, std::shared_ptr<handle_table> table, const actor_address& address,
                           const identity& source, const remote_options& options, lineage named,
                           std::shared_ptr<course> shared, bool ends_at_loss)
    : compat::proxy(config), where(address), named(std::move(named)), ends_at_loss(ends_at_loss),
      serial(table->system().next_actor_id()), table_(std::move(table)), source_(source), options_(options),
      course_(shared ? std::move(shared) : std::make_shared<course>()) {
  if (address.ref) course_->reader = reader_kind::with_headers;
}

remote_actor* remote_actor::of(const caf::strong_actor_ptr& handle) noexcept {
  auto* actor = handle ? handle->get() : nullptr;
  return actor && typeid(*actor) == typeid(remote_actor) ? static_cast<remote_actor*>(actor) : nullptr;
}

bool remote_actor::enqueue(caf::mailbox_element_ptr what, compat::host_type* host) {
  if (what->mid.is_response()) {
    answer_through(gateway(), *what, host);
  } else if (is_only<std::vector<answer>>(what->payload)) {
    for (const auto& a : what->payload.get_as<std::vector<answer>>(0)) settle(a, host);
  } else if (is_only<caf::exit_msg>(what->payload)) {
    const auto& exit = what->payload.get_as<caf::exit_msg>(0);
    // An exit message without a sender may come while CAF holds the lock of this actor, which forget_link needs.
    const bool is_from_link = what->sender && compat::has_ended(what->sender) && forget_link(exit.source);
    if (!is_from_link) take_exit(exit, host);
  } else {
    const bool is_request = what->mid.is_request();
    outgoing message{.sender = is_request ? what->sender : std::exchange(what->sender, nullptr),
                     .content = std::exchange(what->payload, {})};
    if (has_followed_traces.load(std::memory_order_relaxed)) message.trace = trace_scope::place_of(*what);
    if (is_request) message.request = std::move(what);
    if (!is_request) follow_stream(message, host);
    if (const auto timeout = timeout_scope::current(); is_request && timeout <= std::chrono::milliseconds{ttl_max_ms})
      message.deadline_ms = table_->services().now_ms() +
                            static_cast<time_ms>(std::max<std::int64_t>(timeout / std::chrono::milliseconds{1}, 1));
    return send(std::move(message), host);
  }
  return true;
}

// --- lives and deaths ---

void remote_actor::kill_proxy(compat::host_type* host, caf::error reason) {
  const auto why = reason;
  may_return_ = false;
  end(std::move(reason), why, host);
}

void remote_actor::end(caf::error reason, const caf::error& why, compat::host_type* host) {
  std::vector<outgoing> lost;
  {
    const std::lock_guard guard{mutex_};
    has_ended_ = true;
    for (auto i = pending_.begin(); why && i != pending_.end();) {
      const auto entry = i++;
      if (entry->second.message.request) lost.push_back(std::move(pending_.extract(entry).mapped().message));
    }
  }
  for (auto& message : lost) fail(std::move(message), why, host, request_outcome::in_doubt);
  forget_abilities();
  if (has_streams_) table_->streams.lose(caf::strong_actor_ptr{ctrl()}, reason, host);
  cleanup(std::move(reason), host);
}

void remote_actor::lose_touch(caf::error reason, compat::host_type* host) {
  may_return_ = !where.ref && !ends_at_loss;
  end(std::move(reason), {}, host);
}

void remote_actor::forget_abilities() noexcept {
  course_->takes_bursts = false;
  course_->has_asked_for_bursts = false;
}

outcome_notes& remote_actor::outcomes() const {
  return table_->outcomes;
}

// The other node links its actor to a representative of ours. So each side learns of the other's end as a monitor does.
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
  const caf::strong_actor_ptr self{ctrl()};
  message.number_in_stream = table_->streams.sent(step, message.sender, self);
  const auto number = message.number_in_stream;
  const bool is_in_open_stream = number > 1 || step.what == compat::stream_step::kind::accepts;
  const bool needs_check = is_in_open_stream && !options_.reliable;
  message.is_in_stream = true;
  message.is_reliable = !needs_check;
  message.done = [this, step, number, needs_check](const caf::error& why, compat::host_type* later) {
    if (!why && needs_check) table_->streams.left(caf::strong_actor_ptr{ctrl()}, step.reader_flow, number);
    if (!why) return;
    if (!has_ended_) table_->warn("stream_broken", where.at, to_string(why));
    table_->streams.fail(step, caf::strong_actor_ptr{ctrl()}, why, later);
  };
  if (is_gone() && step.what == compat::stream_step::kind::accepts)
    table_->streams.lose(self, to_caf(error{errc::engine_down, "the other end has gone"}), host);
}

/// The check is unreliable, so that it stays behind the messages that it counts. It is repeated until it has an answer.
void remote_actor::check_stream(std::uint64_t reader_flow, std::uint64_t number) {
  const auto done = [this, reader_flow, number](const caf::error& why, compat::host_type* host) {
    const caf::strong_actor_ptr self{ctrl()};
    if (why && (is_gone() || why == errc::truncated || why == errc::permission_denied))
      table_->streams.fail({compat::stream_step::kind::carries, reader_flow}, self, why, host);
    else if (why)
      table_->streams.left(self, reader_flow, number);
  };
  transmit({.kind = call_kind::probe,
            .content = caf::make_message(reader_flow),
            .done = done,
            .is_reliable = false,
            .number_in_stream = number},
           nullptr);
}

void remote_actor::take_exit(const caf::exit_msg& exit, compat::host_type* host) {
  auto source = caf::actor_cast<caf::strong_actor_ptr>(exit.source);
  if (source.get() == ctrl()) source = nullptr; // anon_send_exit
  send({.kind = call_kind::exit, .sender = std::move(source), .content = caf::make_message(exit.reason)}, host);
}

// --- what it represents ---

void remote_actor::learn(const engine_interface& interface) {
  const std::lock_guard guard{mutex_};
  bind(interface);
}

/// Precondition: the mutex is locked.
const remote_actor::binding& remote_actor::bind(const engine_interface& interface) {
  for (const auto& b : bindings_)
    if (b.interface.handlers.data() == interface.handlers.data() && b.interface.protocol == interface.protocol)
      return b;
  auto p = note_to(source_, where.at, actors_protocol(), {}, options_.ttl_ms);
  if (const auto own = parse_protocol_id(interface.protocol); own && !where.ref)
    p.message.protocol = options_.protocol.value_or(*own);
  p.message.routing = options_.routing;
  p.message.transport = options_.transport;
  p.message.transport.patient |= options_.is_patient.value_or(options_.ttl_ms == ttl_default_ms);
  p.reliable = options_.reliable;
  p.traced = options_.traced;
  ++binding_count_;
  return bindings_.emplace_back(binding{interface, std::move(p), next_burst_key()});
}

bool remote_actor::speak_for(const caller_info& who, const caf::weak_actor_ptr& gateway) {
  const std::lock_guard guard{mutex_};
  if (!who_) {
    who_ = who;
    gateway_ = gateway;
    if (where.at) course_->reader = reader_kind::with_headers;
  }
  return who_->id == who.id && who_->node == who.node && gateway_ == gateway;
}

caller_info remote_actor::caller() {
  const std::lock_guard guard{mutex_};
  return who_.value_or(caller_info{where.at, where.ref ? where.at : identity{}});
}

caf::weak_actor_ptr remote_actor::gateway() {
  const std::lock_guard guard{mutex_};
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
  const bool is_stored = options_.reliable && durable_engine::current(); // an outbox on disk frees bodies early
  send({.kind = call_kind::barrier,
        .sender = std::move(sender),
        .done = [done = std::move(done)](const caf::error& why, compat::host_type*) { done(why); },
        .stays_here = point == progress::sent && !is_stored},
       nullptr);
}

// --- sending ---

bool remote_actor::send(outgoing&& message, compat::host_type* host) {
  if (auto* turn = durable_engine::current()) {
    send_in_turn(*turn, std::move(message));
    return true;
  }
  if (!where.at) {
    // The error of a one-way message has nowhere to go.
    if (message.done || (message.kind == call_kind::call && !message.content.match_elements<caf::error>()))
      fail(std::move(message),
           caf::make_error(caf::sec::unexpected_message,
                           "this caller takes no messages: send to remote(caller(self).id)"),
           host);
    return false;
  }
  if (!way || !way->must_wait()) return send_now(std::move(message), host);
  way->in_turn(
      [this, alive = caf::strong_actor_ptr{ctrl()},
       held = std::make_shared<outgoing>(std::move(message))](const caf::error& why, compat::host_type* later) {
        if (!why)
          send_now(std::move(*held), later);
        else if (!has_ended_ || held->request || held->done) // after the first loss, the monitors have said it all
          fail(std::move(*held), why, later);
      },
      host);
  return true;
}

bool remote_actor::send_now(outgoing&& message, compat::host_type* host) {
  if (course_->has_lanes && !in_session()) {
    std::unique_lock guard{course_->mutex};
    if (const auto blocked = course_->lanes.find(lane_of(message)); blocked != course_->lanes.end()) {
      if (blocked->second.waiting.size() < proxy_pending_max) {
        blocked->second.waiting.push_back({caf::strong_actor_ptr{ctrl()}, std::move(message)});
        return true;
      }
      guard.unlock();
      fail(std::move(message), to_caf(error{errc::queue_full, "too many messages wait behind a large one"}), host);
      return false;
    }
  }
  return transmit(std::move(message), host);
}

/// A reliable call becomes part of the turn's commit. Anything else is sent after it.
void remote_actor::send_in_turn(durable_engine& turn, outgoing message) {
  if (!options_.reliable || message.kind != call_kind::call || !where.at)
    return turn.defer([this, alive = caf::strong_actor_ptr{ctrl()},
                       held = std::make_shared<outgoing>(std::move(message))] { send(std::move(*held), nullptr); });
  message.deadline_ms = 0; // it is repeated until it has an outcome
  handle_scope scope{*table_, source_};
  auto arguments = hanse::encode_message(message.content);
  if (!arguments) return turn.spoil(arguments.error());
  const auto& how = plan_for(message, std::move(scope.passed));
  if (how.handler && !where.ref) name_if_ambiguous(*arguments, *how.handler, how.by->interface.handlers);
  message.content = {};
  post_whole(std::move(message), how, *arguments, nullptr);
}

bool remote_actor::transmit(outgoing&& message, compat::host_type* host) {
  // A session acknowledges on arrival, so only an answer tells a fast sender that its receiver has room for more.
  auto* const through = message.session_at ? nullptr : in_session();
  if (message.stays_here && !through) {
    await_departures(std::move(message.done));
    return true;
  }
  const bool is_refused = is_gone() && message.number_in_stream == 0; // a reader has to learn that its stream has ended
  if (is_refused && (message.request || message.done)) {
    // A handle for which the node had no room has ended at once, although its receiver may be well.
    const auto why = exclusive_critical_section([this] { return fail_state_; });
    fail(std::move(message), why == errc::table_full ? why : caf::make_error(caf::sec::request_receiver_down), host);
    return false;
  }
  if (is_refused && (where.ref || ends_at_loss || message.kind != call_kind::call))
    return false; // only an engine can come back
  handle_scope scope{*table_, source_};
  scope.in_session = through;
  scope.knows_references = through || course_->reader != reader_kind::without_headers;
  if (!scope.knows_references) scope.parent = {table_->rules_of(message.sender, source_), {}, where.at};
  thread_local bytes buffer;
  const bool has_arguments = message.kind == call_kind::call || message.number_in_stream != 0;
  auto arguments =
      has_arguments ? hanse::encode_message(message.content, std::exchange(buffer, {})) : expected<bytes>{bytes{}};
  if (message.kind == call_kind::exit) arguments = encode_error(message.content.get_as<caf::error>(0));
  if (!arguments) {
    fail(std::move(message), to_caf(arguments.error()), host);
    return false;
  }
  if (!through && scope.wrote_reference && course_->reader == reader_kind::unknown) {
    probe_first(std::move(message), host);
    return true;
  }
  const auto& how = plan_for(message, std::move(scope.passed), form_of(message, arguments->size()));
  if (how.handler && !where.ref) name_if_ambiguous(*arguments, *how.handler, how.by->interface.handlers);
  message.content = {};
  if (!through && message.is_in_stream && *message.is_reliable) pace_stream(message, arguments->size());
  if (!through && how.encoded_header.size() + arguments->size() > body_size_max) {
    send_large(std::move(message), how, std::move(*arguments), host);
    return true;
  }
  const bool is_posted = through ? post_in_session(*through, std::move(message), how, *arguments, host)
                                 : post_whole(std::move(message), how, *arguments, host);
  if (arguments->capacity() <= kept_buffer_max) buffer = std::move(*arguments);
  return is_posted;
}

/// A reader may demand more than the router sends at once. Later messages then wait here for the outcome of this one,
/// so that they keep their order and cannot fill the router's queue.
void remote_actor::pace_stream(outgoing& message, std::size_t size) {
  const auto cost = std::max(size, stream_message_bytes_min);
  const auto key = (stream_bytes_ += cost) >= stream_bytes_max ? std::optional{block_lane(message)} : std::nullopt;
  message.done = [this, cost, key, done = std::move(message.done)](const caf::error& why, compat::host_type* host) {
    stream_bytes_ -= cost;
    done(why, host);
    if (key) resume_lane(*key, host);
  };
}

/// A handle that has ended still sends one-way messages to its engine. So even an error waits until they have left.
void remote_actor::await_departures(callback done) {
  auto report = [this, alive = caf::strong_actor_ptr{ctrl()}, done = std::move(done)] {
    if (table_->posts().is_closed()) return done(to_caf(error{errc::cancelled, "the node has stopped"}), nullptr);
    done(is_gone() ? caf::make_error(caf::sec::request_receiver_down) : caf::error{}, nullptr);
  };
  departures_->when_gone(
      [&services = table_->services(), report = std::move(report)]() mutable { services.run_soon(std::move(report)); });
}

call_form remote_actor::form_of(const outgoing& message, std::size_t size) const {
  if (in_session() && message.kind == call_kind::call && !message.request)
    return size <= burst_body_size_max && message.number_in_stream == 0 ? call_form::burst : call_form::one_way;
  if (!options_.reliable || message.kind != call_kind::call || message.request || message.done)
    return call_form::with_result;
  if (course_->takes_bursts && !options_.reports_failures && !is_traced(message) && size <= burst_body_size_max &&
      !has_ended_)
    return call_form::burst;
  return ends_at_loss ? call_form::one_way : call_form::with_result;
}

/// The question is unreliable, so that it overtakes the waiting messages. `settle` reads its answer.
void remote_actor::ask_for_bursts(compat::host_type* host) {
  if (options_.reports_failures || options_.traced || course_->has_asked_for_bursts.exchange(true)) return;
  const auto done = [this](const caf::error& why, compat::host_type*) {
    if (why == errc::timed_out) forget_abilities();
  };
  transmit({.kind = call_kind::probe, .done = done, .is_reliable = false}, host);
}

/// `passed`: the lineages of the handles among the arguments. The plan is valid until this thread plans again.
const remote_actor::plan& remote_actor::plan_for(const outgoing& message, passed_handles passed, call_form form) {
  const auto& usual = usual_plan_for(message, form);
  if (usual.delegated) note_passed(passed, usual.delegated->where.at, usual.delegated->use());
  if (!named && passed.empty() && message.deadline_ms == 0 && message.number_in_stream == 0 && !message.session_at &&
      !message.stays_here)
    return usual;
  thread_local plan with_lineages;
  with_lineages = usual;
  with_lineages.header.named = use();
  with_lineages.header.passed = std::move(passed);
  with_lineages.header.has_deadline = message.deadline_ms != 0;
  with_lineages.header.position.number = message.number_in_stream;
  if (message.session_at) with_lineages.header.handler = asks_for_session;
  // An engine confirms a reliable message when it has handled it. Programs may rely on that in a session, too.
  if (message.stays_here && where.ref) with_lineages.header.handler = asks_for_room;
  with_lineages.encoded_header = encode(with_lineages.header);
  return with_lineages;
}

/// Each thread remembers its last plan for a handle, because an actor often sends many similar messages. A sweep of the
/// table makes it plan again, which renews the sender's reference.
const remote_actor::plan& remote_actor::usual_plan_for(const outgoing& message, call_form form) {
  const auto types = message.content.types();
  const std::tuple key{static_cast<const void*>(table_.get()),
                       table_->epoch(),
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
    const std::lock_guard guard{mutex_};
    for (const auto& b : bindings_)
      for (const auto& h : b.interface.handlers)
        if (!made.handler && message.kind == call_kind::call && h.arguments.compare(types) == 0)
          made = {.by = &b, .handler = &h};
    if (!made.by) made.by = &bind({});
  }
  made.header = {
      .kind = message.kind, .target = where.ref, .sender = table_->address_of_sender(message.sender), .form = form};
  made.delegated = of(message.sender);
  if (is_chosen_ && made.header.sender && !made.delegated) table_->note_call(*made.header.sender, where.at);
  if (made.header.sender && made.header.sender->at == source_) made.header.sender->at = {};
  // A result<caf::message> stands for results of any types, so the answer has to name them.
  if (made.handler && !where.ref && made.handler->results.compare(caf::make_type_id_list<caf::message>()) != 0)
    made.header.handler = made.handler->name;
  else if (message.kind == call_kind::call)
    made.header.types = names_of(types, ";");
  made.encoded_header = encode(made.header);
  last_key = key;
  return last = std::move(made);
}

/// Only a receiver that reads call headers can use a reference. For others, the actor is hosted as an engine.
void remote_actor::probe_first(outgoing message, compat::host_type* host) {
  const auto key = block_lane(message);
  auto held = std::make_shared<outgoing>(std::move(message));
  const auto proceed = [this, key, held](const caf::error& why, compat::host_type* later) {
    if (!why || why == errc::unsupported_version || why == errc::unsupported_protocol) {
      course_->reader = why ? reader_kind::without_headers : reader_kind::with_headers;
      transmit(std::move(*held), later);
    } else {
      fail(std::move(*held), why, later);
    }
    resume_lane(key, later);
  };
  transmit({.kind = call_kind::probe, .done = proceed}, host);
}

void remote_actor::probe_for_session(std::function<void(const caf::error&, const identity&, compat::host_type*)> done,
                                     compat::host_type* host) {
  const auto node = std::make_shared<identity>();
  const auto tell = [this, node, done = std::move(done)](const caf::error& why, compat::host_type* later) {
    if (!why) course_->reader = reader_kind::with_headers;
    done(why == caf::sec::request_receiver_down ? to_caf(error{errc::engine_down, "the handle is down"}) : why, *node,
         later);
  };
  transmit({.kind = call_kind::probe, .done = tell, .session_at = node}, host);
}

void remote_actor::send_large(outgoing message, const plan& how, bytes arguments, compat::host_type* host) {
  const auto key = block_lane(message);
  const auto size = arguments.size();
  const bool is_reliable = message.is_reliable.value_or(options_.reliable);
  auto held = std::make_shared<outgoing>(std::move(message));
  auto proceed = [this, alive = caf::strong_actor_ptr{ctrl()}, key, held, how = how,
                  size](expected<reference> transfer, compat::host_type* later) mutable {
    if (transfer) {
      how.header.transfer = *transfer;
      how.encoded_header = encode(how.header);
      post_whole(std::move(*held), how, {}, later);
    } else if (transfer.code() == errc::unsupported_version || transfer.code() == errc::unsupported_protocol) {
      fail(std::move(*held),
           to_caf(error{errc::too_long, "the message has " + std::to_string(size) + " bytes, and this receiver takes " +
                                            std::to_string(body_size_max) + "; only C++ engines take more"}),
           later);
    } else {
      fail(std::move(*held), to_caf(transfer.error()), later);
    }
    resume_lane(key, later);
  };
  send_in_pieces(table_->outlet(), how.by->pattern.message, shared_bytes{std::move(arguments)}, std::move(proceed),
                 host, is_reliable);
}

bool remote_actor::post_whole(outgoing&& message, const plan& how, byte_view arguments, compat::host_type* host) {
  const bool is_call = message.kind == call_kind::call;
  const bool is_tell = is_call && !message.request;
  if (how.header.form == call_form::burst)
    return table_->posts().add(
        {how.by->burst_key, how.by->pattern, how.encoded_header, arguments, ctrl(), ends_at_loss}, *departures_, host);
  const bool is_reliable = message.is_reliable.value_or(options_.reliable);
  const bool has_outcome = !is_tell || is_reliable || options_.reports_failures || message.done;
  if (!has_outcome && !is_traced(message) && how.encoded_header.size() + arguments.size() <= burst_body_size_max)
    return table_->posts().add(how.by->burst_key, how.by->pattern, how.encoded_header, arguments, host,
                               departures_.get());
  auto p = how.by->pattern;
  p.reliable = is_reliable;
  p.message.trace = message.trace.trace;
  p.parent_span = message.trace.parent_span;
  p.message.kind = is_tell ? message_kind::tell : message_kind::ask;
  auto body = !is_tell                                    ? std::make_shared<bytes>()
              : options_.reports_failures && !is_reliable ? reporting_body(message)
                                                          : departures_->new_body();
  *body = joined(how.encoded_header, arguments);
  p.message.body = shared_bytes::sharing(std::move(body));
  if (message.request) p.message.set_idempotency_key(options_.idempotency_key);
  p.is_patient = !is_tell && message.deadline_ms == 0;
  p.message.transport.patient &= message.deadline_ms == 0;
  if (const auto end = message.deadline_ms; end != 0)
    p.message.ttl_ms = static_cast<std::uint32_t>(end - std::min(end - 1, table_->services().now_ms()));
  const bool holds_call = message.kind == call_kind::probe && !message.is_reliable.has_value(); // see probe_first
  p.delays_stop = is_tell || holds_call || message.kind == call_kind::exit;
  p.ends_with_link = !is_tell && message.number_in_stream != 0; // see check_stream
  bool is_flood = false;
  if (has_outcome) {
    std::unique_lock guard{mutex_};
    if (!options_.reliable && pending_.size() >= proxy_pending_max) { // the router limits reliable messages
      guard.unlock();
      fail(std::move(message), to_caf(error{errc::queue_full, "too many requests wait for answers"}), host);
      return false;
    }
    p.token = ++last_token_;
    p.reply_to = caf::strong_actor_ptr{ctrl()};
    pending_.emplace(p.token, pending{std::move(message), how.by, how.handler});
    is_flood = is_tell && options_.reliable && pending_.size() >= pending_before_bursts;
  }
  if (auto* turn = durable_engine::current()) {
    turn->send(std::move(p));
    return true;
  }
  if (is_flood) ask_for_bursts(host);
  const auto token = p.token;
  if (table_->posts().add(std::move(p), host)) return true;
  settle(failed(token, fault_of({errc::cancelled, "the node has stopped"})), host);
  return false;
}

/// A one-way message has no outcome of its own. It arrives, or the session ends, or the peer reports the handle down.
bool remote_actor::post_in_session(session& through, outgoing&& message, const plan& how, byte_view arguments,
                                   compat::host_type* host) {
  session_frame frame;
  if (source_ != table_->services().self) frame.from = source_;
  if (!where.ref) frame.to = where.at;
  if (const auto& protocol = how.by->pattern.message.protocol; protocol != actors_protocol()) frame.protocol = protocol;
  auto sent = ok();
  if (how.header.form == call_form::burst) {
    sent = through.send_in_burst(how.by->burst_key, frame, how.encoded_header, arguments, host);
  } else if (message.kind == call_kind::call && !message.request) {
    sent = through.send(frame, {how.encoded_header, arguments}, host);
  } else {
    frame.is = session_frame::kind::ask;
    frame.deadline_ms = message.deadline_ms;
    if (const auto end = message.deadline_ms; end != 0)
      frame.ttl_ms = static_cast<std::uint32_t>(end - std::min(end - 1, table_->services().now_ms()));
    const auto request = std::make_shared<pending>(pending{std::move(message), how.by, how.handler});
    auto done = [this, alive = caf::strong_actor_ptr{ctrl()}, request](answer a, compat::host_type* later) {
      a.from = where.at;
      finish(std::move(*request), a, later);
    };
    sent = through.ask(std::move(frame), {how.encoded_header, arguments}, std::move(done), host);
    if (!sent) fail(std::move(request->message), to_caf(sent.error()), host);
    return sent.has_value();
  }
  if (!sent) fail(std::move(message), to_caf(sent.error()), host);
  return sent.has_value();
}

/// The router answers an unreliable one-way message once it has a route, but the node may still drop it on its way to
/// the wire. So both the answer and the returned body can report a failure, and the sender hears of the first.
std::shared_ptr<bytes> remote_actor::reporting_body(outgoing& message) {
  if (!message.sender) return departures_->new_body();
  const auto has_failed = std::make_shared<std::atomic<bool>>(false);
  message.done = [this, sender = message.sender, has_failed](const caf::error& why, compat::host_type* host) {
    if (why && !has_failed->exchange(true)) fail({.sender = sender}, why, host);
  };
  auto report = [alive = caf::strong_actor_ptr{ctrl()}, done = message.done](const error& why) {
    done(to_caf(why), nullptr);
  };
  return with_loss_report(departures_->new_body(), std::move(report));
}

/// Reliable messages keep the order of the whole course, others only that of their sender.
caf::actor_id remote_actor::lane_of(const outgoing& message) const {
  return options_.reliable || !message.sender ? 0 : message.sender->id();
}

caf::actor_id remote_actor::block_lane(const outgoing& message) {
  const std::lock_guard guard{course_->mutex};
  course_->has_lanes = true;
  const auto key = lane_of(message);
  ++course_->lanes[key].blockers;
  return key;
}

/// Sends the messages of a lane until one of them blocks it again.
void remote_actor::resume_lane(caf::actor_id key, compat::host_type* host) {
  while (true) {
    std::unique_lock guard{course_->mutex};
    auto& blocked = course_->lanes.at(key);
    if (blocked.blockers > 1) return void(--blocked.blockers);
    if (blocked.waiting.empty()) {
      course_->lanes.erase(key);
      course_->has_lanes = !course_->lanes.empty();
      return;
    }
    auto next = std::move(blocked.waiting.front());
    blocked.waiting.pop_front();
    guard.unlock();
    of(next.handle)->transmit(std::move(next.message), host);
  }
}

// --- outcomes ---

void remote_actor::settle(const answer& a, compat::host_type* host) {
  if (a.token == 0) { // of a burst
    if (!a.fault) return;
    if (a.fault->code != errc::queue_full) forget_abilities();
    return fail({}, to_caf(*a.fault), host);
  }
  std::unique_lock guard{mutex_};
  auto found = pending_.extract(a.token);
  guard.unlock();
  if (!found.empty()) finish(std::move(found.mapped()), a, host);
}

void remote_actor::finish(pending&& entry, const answer& a, compat::host_type* host) {
  if (a.fault) {
    const auto outcome = outcome_of(*a.fault);
    auto why = as_program_expects(error_of(*a.fault, entry.by->interface.errors), outcome);
    return fail(std::move(entry.message), std::move(why), host, outcome);
  }
  // Any node that lacks sessions says whether it takes bursts.
  if (entry.message.session_at && a.node != table_->services().self && equal(a.body.view(), encode_array()))
    *entry.message.session_at = a.node;
  if (entry.message.kind == call_kind::probe && course_->has_asked_for_bursts)
    course_->takes_bursts = equal(a.body.view(), answer_true);
  if (entry.message.done) return entry.message.done({}, host);
  if (!entry.message.request) return;
  auto results = read_answer(entry, a);
  if (results && results->match_elements<caf::error>())
    return fail(std::move(entry.message), results->get_as<caf::error>(0), host, request_outcome::failed);
  if (results) return respond(std::move(entry.message.request), std::move(*results), host);
  const error why{errc::in_doubt,
                  "the request was handled, but its answer cannot be read: " + to_string(results.error())};
  fail(std::move(entry.message), to_caf(why), host, request_outcome::in_doubt);
}

/// A program that was written for CAF's middleman knows CAF's code for a message that its receiver cannot read.
caf::error remote_actor::as_program_expects(caf::error why, request_outcome outcome) const {
  const auto* through = in_session();
  const bool is_unread =
      outcome == request_outcome::unhandled && (why == errc::schema_mismatch || why == errc::bad_value);
  if (!is_unread || !where.ref || !through || !through->is_own) return table_->dials.explain(where.at, std::move(why));
  table_->warn("message_refused", where.at, to_string(why));
  return compat::malformed_message();
}

expected<caf::message> remote_actor::read_answer(const pending& request, const answer& a) {
  handle_scope scope{*table_, source_};
  scope.in_session = in_session();
  scope.peer = a.node ? a.node : a.from;
  HANSE_TRY(auto call, read_call(a.body.view()));
  auto& header = call.header;
  auto results = call.arguments;
  const provenance from{{a.from, a.node}, named, std::move(header.passed)};
  scope.from = &from;
  if (header.kind == call_kind::failure) {
    auto why = decode_error(results);
    if (!why) return errc::bad_value;
    return caf::make_message(std::move(why));
  }
  piece_store::whole large;
  if (header.transfer) {
    HANSE_TRY(large, table_->pieces.take(header.transfer));
    results = large.arguments;
  }
  if (request.handler && !header.types) return hanse::decode_message(request.handler->results, results);
  HANSE_TRY(const auto types, types_named(header.types.value_or("")));
  return hanse::decode_message(types, results);
}

/// An unexpected error ends a CAF actor. So the sender of a one-way message gets it only if it has asked for that, or
/// has tried to end the receiver.
void remote_actor::fail(outgoing message, caf::error why, compat::host_type* host, request_outcome outcome) {
  if (message.request) {
    if (why && why.context().empty() && outcome != outcome_of_request(nullptr, why)) why = with_context(why);
    table_->outcomes.add(id(), why, outcome);
    return respond(std::move(message.request), caf::make_message(std::move(why)), host);
  }
  if (message.done) return message.done(why, host);
  const bool is_call = message.kind == call_kind::call;
  if (!is_call && (why == errc::engine_down || why == errc::cancelled)) return; // it has ended anyway
  if (ends_at_loss && is_call && where.at && outcome != request_outcome::failed) report_loss(why, host);
  const bool is_refused_exit = message.kind == call_kind::exit && why == errc::permission_denied;
  if (message.sender && (options_.reports_failures || is_refused_exit))
    compat::deliver(message.sender, caf::strong_actor_ptr{ctrl()}, caf::make_message_id(),
                    caf::make_message(std::move(why)), host);
  else
    table_->warn(is_call ? "message_lost" : "link_or_exit_failed", where.at ? where.at : caller().id, to_string(why));
}

/// The end of the receiver is reported with its own reason. A probe tells whether that end has caused a doubt.
void remote_actor::report_loss(const caf::error& why, compat::host_type* host) {
  const auto fire = [this, why](const caf::error& cause, compat::host_type* later) {
    is_probing_loss_ = false;
    if (has_ended_ || cause == errc::engine_down) return;
    for (const auto& same : table_->equals_of(caf::strong_actor_ptr{ctrl()})) of(same)->lose_touch(why, later);
  };
  if (why != errc::in_doubt || has_ended_)
    fire(why, host);
  else if (!is_probing_loss_.exchange(true))
    transmit({.kind = call_kind::probe, .done = fire, .is_reliable = false}, host);
}

void remote_actor::respond(caf::mailbox_element_ptr request, caf::message content, compat::host_type* host) {
  compat::respond(std::move(request), caf::strong_actor_ptr{ctrl()}, std::move(content), host);
}

} // namespace hanse::internal
