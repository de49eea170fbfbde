// See session_channel.hpp.
#include "hanse/actors/engine/sessions/session_channel.hpp"

#include "hanse/actors/engine/handles/message_scope.hpp"
#include "hanse/actors/engine/sessions/session_factory.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {
namespace {

/// Whether a probe has failed to reach its receiver. After any other error, the handle sends without a session, so
/// that each message gets its own answer.
bool has_found_nobody(errc code) {
  constexpr std::array codes{errc::no_route,  errc::no_address, errc::unreachable, errc::engine_down,
                             errc::timed_out, errc::expired,    errc::in_doubt,    errc::cancelled};
  return std::ranges::find(codes, code) != codes.end();
}

/// The calls of a burst share the homes of its first call.
call_form form_in_session(const outgoing& message, std::size_t size, bool has_homes) {
  if (!message.is_one_way_call()) return call_form::with_result;
  return size <= burst_body_size_max && message.number_in_stream == 0 && !has_homes ? call_form::burst
                                                                                    : call_form::one_way;
}

/// A one-way message has no outcome of its own. It arrives, or the session ends, or the peer reports the handle down.
bool add_frame(session& through, remote_actor& to, outgoing&& message, const remote_actor::plan& how,
               byte_view arguments, byte_view homes, compat::host_type* host) {
  session_frame frame{.homes = homes};
  if (to.source != to.context().services->self) frame.from = to.source;
  if (!to.where.ref) frame.to = to.where.at;
  if (const auto& protocol = how.by->pattern.message.protocol; protocol != actors_protocol()) frame.protocol = protocol;
  if (message.is_one_way_call()) {
    const auto sent = how.header.form == call_form::burst
                          ? through.send_in_burst(how.by->burst_key, frame, how.encoded_header, arguments, host)
                          : through.send(frame, {how.encoded_header, arguments}, host);
    if (!sent) to.fail(std::move(message), to_caf(sent.error()), host);
    return sent.has_value();
  }
  frame.is = session_frame::kind::ask;
  frame.deadline_ms = message.deadline_ms;
  if (message.deadline_ms != 0) frame.ttl_ms = to.ttl_until(message.deadline_ms);
  const auto request =
      std::make_shared<remote_actor::pending>(remote_actor::pending{std::move(message), how.by, how.handler});
  auto done = [&to, alive = to.handle(), request](answer a, compat::host_type* later) {
    a.from = to.where.at;
    to.finish(std::move(*request), a, later);
  };
  const auto sent = through.ask(std::move(frame), {how.encoded_header, arguments}, std::move(done), host);
  if (!sent) to.fail(std::move(request->message), to_caf(sent.error()), host);
  return sent.has_value();
}

bool send_through(session& through, remote_actor& to, outgoing&& message, compat::host_type* host) {
  if (to.drops_if_gone(message, host)) return false;
  // A session acknowledges on arrival, so only an answer can slow a fast sender. The node of a plain actor answers as
  // long as it has capacity. An engine answers when it has handled the messages, as it does for reliable posts.
  if (message.awaits_departure && to.where.ref) message.query = asks_for_room;
  message_scope scope{to.context(), to.source, &through};
  auto arguments = remote_actor::encode_arguments(message);
  if (!arguments) {
    to.fail(std::move(message), to_caf(arguments.error()), host);
    return false;
  }
  const auto form = form_in_session(message, arguments->size(), !scope.homes.empty());
  const auto& how = to.plan_for(message, *arguments, std::move(scope.passed), form);
  if (!scope.homes.empty()) append(scope.homes, how.home_of_sender);
  const byte_view homes{scope.homes.empty() ? how.home_of_sender : scope.homes};
  const bool is_added = add_frame(through, to, std::move(message), how, *arguments, homes, host);
  remote_actor::recycle(std::move(*arguments));
  return is_added;
}

} // namespace

session_channel::session_channel(session_factory& factory, const remote_actor& proxy, const identity& node,
                                 std::weak_ptr<session> introducer,
                                 std::shared_ptr<post_channel::receiver_state> of_posts)
    : factory_(factory), node_(node), introducer_(std::move(introducer)), posts_(proxy, std::move(of_posts)),
      node_queue_(factory.sessions.queue_to(node)), own_queue_(factory.sessions.resources) {}

session_channel* session_channel::of(const remote_actor& proxy) noexcept {
  auto& own = proxy.own_channel();
  return typeid(own) == typeid(session_channel) ? static_cast<session_channel*>(&own) : nullptr;
}

// --- sending ---

bool session_channel::send(remote_actor& to, outgoing&& message, compat::host_type* host) {
  const bool is_free = has_found_way() && !node_queue_->is_blocked() && !own_queue_.is_blocked();
  if (is_free || message.overtakes) return send_now(to, std::move(message), host);
  send_later(to, std::move(message), host);
  return true;
}

bool session_channel::send_now(remote_actor& to, outgoing&& message, compat::host_type* host) {
  auto* const through = connected();
  if (!through) return posts_.send(to, std::move(message), host);
  if (!through->until_hello.is_blocked()) return send_through(*through, to, std::move(message), host);
  auto step = [through, &to, alive = to.handle(), held = std::make_shared<outgoing>(std::move(message))](
                  compat::host_type* later) { send_through(*through, to, std::move(*held), later); };
  through->until_hello.run_in_order(std::move(step), host);
  return true;
}

/// Sends the message when the way is known, and earlier messages have left. It fails if no way is found.
void session_channel::send_later(remote_actor& to, outgoing message, compat::host_type* host) {
  seek(to, host);
  auto last_step = [this, &to, alive = to.handle(),
                    held = std::make_shared<outgoing>(std::move(message))](compat::host_type* later) {
    auto lock = to.context().handles.lock();
    const auto why = has_found_way() ? caf::error{} : failure_;
    lock.unlock();
    if (!why)
      send_now(to, std::move(*held), later);
    else if (!to.has_ended() || held->request || held->done)
      to.fail(std::move(*held), why, later);
    else
      to.note_dropped(*held);
  };
  auto first_step = [this, last_step = std::move(last_step)](compat::host_type* later) mutable {
    own_queue_.run_in_order(std::move(last_step), later);
  };
  node_queue_->run_in_order(std::move(first_step), host);
}

/// A program that was written for CAF's middleman knows CAF's code for a message that its receiver cannot read.
caf::error session_channel::translate(remote_actor& to, caf::error why, request_outcome outcome) const {
  const auto* through = connected();
  const bool is_unread =
      outcome == request_outcome::unhandled && (why == errc::schema_mismatch || why == errc::bad_value);
  if (!is_unread || !to.where.ref || !through || !through->is_own) return why;
  to.context().warn("message_refused", to.where.at, to_string(why));
  return compat::malformed_message();
}

// --- finding the way ---

bool session_channel::has_own_introducer() const {
  const auto introducer = introducer_.lock();
  return introducer && introducer->is_own;
}

bool session_channel::offer(const table_lock&, std::shared_ptr<session> found) {
  if (state_ != state::unknown) return false;
  session_ = std::move(found);
  state_ = state::bound;
  return true;
}

void session_channel::seek(remote_actor& to, compat::host_type* host) {
  bool is_first_search = false;
  {
    const auto lock = to.context().handles.lock();
    if (state_ != state::unknown) return;
    is_first_search = !failure_;
    node_queue_->block();
    own_queue_.block();
    blocks_node_queue_ = true;
    state_ = state::seeking;
  }
  auto asked = factory_.sessions.find(node_);
  if (asked && to.where.ref) return decide(to, std::move(asked), host);
  // Two clients of one server may be unable to dial each other. In an own system, they talk through that server.
  if (to.where.ref && has_own_introducer()) asked = introducer_.lock();
  if (!asked) return probe(to, host);
  auto done = [this, &to, asked, alive = to.handle()](const answer& a, compat::host_type* later) {
    awaits_way_ = false;
    const auto& [at, ref] = to.where;
    if (!a.fault && !a.body.empty() && ref) return decide(to, factory_.sessions.open(at, asked), later);
    if (!a.fault && !a.body.empty() && asked->has_signed(at)) return decide(to, asked, later);
    if (!a.fault && !ref) { // the engine is elsewhere, so it has no order to keep with this node's actors
      blocks_node_queue_ = false;
      node_queue_->resume(later);
    }
    probe(to, later);
  };
  // A monitored handle seeks again after each failure. On a slow line, those searches would put off its `down` for
  // ever.
  awaits_way_ = is_first_search;
  if (asked->ask({.is = session_frame::kind::find, .to = to.where.at}, {}, std::move(done), host)) return;
  awaits_way_ = false;
  probe(to, host);
}

/// Asks the receiver, through the router, whether a session can reach it. An empty answer says yes.
void session_channel::probe(remote_actor& to, compat::host_type* host) {
  const auto reply = std::make_shared<answer>();
  const auto done = [this, &to, reply](const caf::error& why, compat::host_type* later) {
    if (!why) posts_.receiver_has_called(); // it has read the probe's header
    auto failure = why == caf::sec::request_receiver_down ? error{errc::engine_down, "the handle is down"}
                   : why                                  ? to_hanse(why)
                                                          : error{};
    if (!has_found_nobody(failure.code)) {
      const bool has_sessions =
          reply->node && reply->node != to.context().services->self && equal(reply->body.view(), encode_array());
      return decide(to, has_sessions ? factory_.sessions.open(reply->node) : nullptr, later);
    }
    if (failure.code == errc::in_doubt || failure.code == errc::timed_out) // only the probe is in doubt
      failure = {errc::unreachable, "the node of the actor does not answer"};
    {
      const auto lock = to.context().handles.lock();
      failure_ = to_caf(failure);
    }
    end_seeking(state::unknown, later);
  };
  posts_.send(
      to, {.kind = call_kind::probe, .done = done, .overtakes = true, .query = asks_for_session, .reply = reply}, host);
}

void session_channel::decide(remote_actor& to, std::shared_ptr<session> found, compat::host_type* host) {
  session_ = std::move(found);
  end_seeking(session_ ? state::bound : state::by_posts, host);
  if (session_) factory_.note_bound(to, *session_, host);
}

void session_channel::end_seeking(state result, compat::host_type* host) {
  const bool blocks = std::exchange(blocks_node_queue_, false); // before another thread can seek again
  state_ = result;
  own_queue_.resume(host); // these messages have come first
  if (blocks) node_queue_->resume(host);
}

} // namespace hanse::internal
