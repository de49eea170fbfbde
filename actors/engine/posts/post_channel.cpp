// See post_channel.hpp.
#include "hanse/actors/engine/posts/post_channel.hpp"

#include "hanse/actors/engine/handles/message_scope.hpp"
#include "hanse/actors/engine/handles/proxy_context.hpp"

namespace hanse::internal {
namespace {

/// A handle with so many unconfirmed messages asks whether its receiver takes bursts. Fewer: more needless questions.
constexpr std::size_t pending_before_bursts = 64;
/// The unconfirmed reliable messages of a handle's streams have at most so many bytes, and each counts with the least
/// size. Both keep them within the router's window. Smaller: streams are slower on long paths.
constexpr std::size_t stream_bytes_max = 2 * 1024 * 1024, stream_message_bytes_min = 16 * 1024;
constexpr std::array answer_true{std::byte{0x91}, std::byte{0xc3}};

bool is_traced(const remote_actor& to, const outgoing& message) {
  return to.options.traced || message.trace;
}

/// Reliable messages keep the order of their whole stream, others only that of their sender.
caf::actor_id queue_of(const remote_actor& to, const outgoing& message) {
  return to.options.reliable || !message.sender ? 0 : message.sender->id();
}

void refuse_without_address(remote_actor& to, outgoing message, compat::host_type* host) {
  // The error of a one-way message has nowhere to go.
  if (!message.done && (message.kind != call_kind::call || message.content.match_elements<caf::error>())) return;
  to.fail(
      std::move(message),
      caf::make_error(caf::sec::unexpected_message, "this caller takes no messages: send to remote(caller(self).id)"),
      host);
}

/// A handle that has ended still sends one-way messages to its engine. So even an error waits until they have left.
void await_departures(remote_actor& to, outgoing::callback done) {
  auto report = [&to, alive = to.handle(), done = std::move(done)] {
    if (to.context().posts->is_closed()) return done(to_caf(error{errc::cancelled, "the node has stopped"}), nullptr);
    done(to.is_gone() ? caf::make_error(caf::sec::request_receiver_down) : caf::error{}, nullptr);
  };
  // The last body may be freed under any lock, and `done` may send.
  to.in_node->when_gone([&services = *to.context().services, report = std::move(report)]() mutable {
    services.run_soon(std::move(report));
  });
}

/// The router answers an unreliable one-way message once it has a route, but the node may still drop it on its way to
/// the wire. So both the answer and the returned function can report a failure, and the sender hears of the first.
std::function<void(const error&)> report_first_failure(remote_actor& to, outgoing& message) {
  const auto has_failed = std::make_shared<std::atomic<bool>>(false);
  message.done = [&to, sender = message.sender, has_failed](const caf::error& why, compat::host_type* host) {
    if (why && !has_failed->exchange(true)) to.fail({.sender = sender}, why, host);
  };
  return [alive = to.handle(), done = message.done](const error& why) { done(to_caf(why), nullptr); };
}

} // namespace

post_channel::post_channel(const remote_actor& proxy, std::shared_ptr<receiver_state> state)
    : state_(std::move(state)) {
  if (proxy.where.ref) state_->reads = reader::with_headers;
}

void post_channel::receiver_has_called() noexcept {
  state_->reads = reader::with_headers;
}

void post_channel::receiver_may_have_changed() noexcept {
  state_->takes_bursts = false;
  state_->has_asked_for_bursts = false;
}

// --- the usual message ---

bool post_channel::send(remote_actor& to, outgoing&& message, compat::host_type* host) {
  if (!to.where.at) {
    refuse_without_address(to, std::move(message), host);
    return false;
  }
  if (state_->holds_back && !message.overtakes) {
    mutex_lock guard{state_->mutex};
    if (auto* const waiting = state_->held.find(queue_of(to, message))) {
      if (waiting->size() < proxy_pending_max) {
        waiting->push_back({to.handle(), this, std::move(message)});
        return true;
      }
      guard.unlock();
      to.fail(std::move(message), to_caf(error{errc::queue_full, "too many messages wait behind a large one"}), host);
      return false;
    }
  }
  return transmit(to, std::move(message), host);
}

bool post_channel::transmit(remote_actor& to, outgoing&& message, compat::host_type* host) {
  if (message.awaits_departure) {
    await_departures(to, std::move(message.done));
    return true;
  }
  if (to.drops_if_gone(message, host)) return false;
  message_scope scope{to.context(), to.source};
  scope.knows_references = state_->reads != reader::without_headers;
  if (!scope.knows_references)
    scope.parent = {to.context().handles.rules_of(message.sender, to.source), {}, to.where.at};
  auto arguments = remote_actor::encode_arguments(message);
  if (!arguments) {
    to.fail(std::move(message), to_caf(arguments.error()), host);
    return false;
  }
  if (scope.wrote_reference && state_->reads == reader::unknown) {
    probe_first(to, std::move(message), host);
    return true;
  }
  const auto& how = to.plan_for(message, *arguments, std::move(scope.passed), form_of(to, message, arguments->size()));
  if (message.is_in_stream && *message.is_reliable) pace_stream(to, message, arguments->size());
  if (how.encoded_header.size() + arguments->size() > body_size_max) {
    send_large(to, std::move(message), how, std::move(*arguments), host);
    return true;
  }
  const bool is_posted = post_whole(to, std::move(message), how, *arguments, host);
  remote_actor::recycle(std::move(*arguments));
  return is_posted;
}

/// Reliable calls that need no outcome of their own can share one, as a burst.
call_form post_channel::form_of(const remote_actor& to, const outgoing& message, std::size_t size) const {
  if (!to.options.reliable || !message.is_one_way_call() || message.done) return call_form::with_result;
  if (state_->takes_bursts && !to.options.reports_failures && !is_traced(to, message) && size <= burst_body_size_max &&
      !to.has_ended())
    return call_form::burst;
  return to.ends_at_loss ? call_form::one_way : call_form::with_result;
}

bool post_channel::post_whole(remote_actor& to, outgoing&& message, const plan& how, byte_view arguments,
                              compat::host_type* host) {
  auto& posts = *to.context().posts;
  const auto& [interface, pattern, burst_key] = *how.by;
  if (how.header.form == call_form::burst)
    return posts.add({burst_key, pattern, how.encoded_header, arguments, to.ctrl(), to.ends_at_loss}, *to.in_node,
                     host);
  const bool is_tell = message.is_one_way_call();
  const bool is_reliable = message.is_reliable.value_or(to.options.reliable);
  const bool has_outcome = !is_tell || is_reliable || to.options.reports_failures || message.done;
  if (!has_outcome && !is_traced(to, message) && how.encoded_header.size() + arguments.size() <= burst_body_size_max)
    return posts.add(burst_key, pattern, how.encoded_header, arguments, host, to.in_node.get());

  const bool reports_loss = is_tell && to.options.reports_failures && !is_reliable && message.sender;
  auto p = to.make_post(message, how, arguments, reports_loss ? report_first_failure(to, message) : nullptr);
  if (message.kind == call_kind::probe) learn_from_answer(message);
  if (has_outcome) {
    const auto waiting = to.await_answer(p, std::move(message), how, host);
    if (waiting == 0) return false;
    if (is_tell && to.options.reliable && waiting >= pending_before_bursts) ask_for_bursts(to, host);
  }
  const auto token = p.token;
  if (posts.add(std::move(p), host)) return true;
  to.take_answer(failed(token, fault_of({errc::cancelled, "the node has stopped"})), host);
  return false;
}

/// The probe is unreliable, so that it overtakes the messages that wait in the router.
void post_channel::ask_for_bursts(remote_actor& to, compat::host_type* host) {
  if (to.options.reports_failures || to.options.traced || state_->has_asked_for_bursts.exchange(true)) return;
  const auto done = [this](const caf::error& why, compat::host_type*) {
    if (why == errc::timed_out) receiver_may_have_changed(); // so that a later message asks again
  };
  transmit(to, {.kind = call_kind::probe, .done = done, .is_reliable = false}, host);
}

/// A gateway answers a probe by saying whether it takes bursts.
void post_channel::learn_from_answer(outgoing& probe) {
  if (!probe.reply) probe.reply = std::make_shared<answer>();
  probe.done = [this, reply = probe.reply, done = std::move(probe.done)](const caf::error& why, auto* host) {
    if (!why && state_->has_asked_for_bursts) state_->takes_bursts = equal(reply->body.view(), answer_true);
    done(why, host);
  };
}

// --- messages that hold others back ---

/// Only a receiver that reads call headers can use a reference. For others, the actor is hosted as an engine.
void post_channel::probe_first(remote_actor& to, outgoing message, compat::host_type* host) {
  const auto queue = hold_back(to, message);
  auto held = std::make_shared<outgoing>(std::move(message));
  const auto proceed = [this, &to, queue, held](const caf::error& why, compat::host_type* later) {
    if (!why || why == errc::unsupported_version || why == errc::unsupported_protocol) {
      state_->reads = why ? reader::without_headers : reader::with_headers;
      transmit(to, std::move(*held), later);
    } else {
      to.fail(std::move(*held), why, later);
    }
    release(queue, later);
  };
  transmit(to, {.kind = call_kind::probe, .done = proceed}, host);
}

void post_channel::send_large(remote_actor& to, outgoing message, const plan& how, bytes arguments,
                              compat::host_type* host) {
  const auto queue = hold_back(to, message);
  const auto size = arguments.size();
  const bool is_reliable = message.is_reliable.value_or(to.options.reliable);
  auto held = std::make_shared<outgoing>(std::move(message));
  auto proceed = [this, &to, alive = to.handle(), queue, held, how = how, size](expected<reference> transfer,
                                                                                compat::host_type* later) mutable {
    if (transfer) {
      how.header.transfer = *transfer;
      how.encoded_header = encode(how.header);
      post_whole(to, std::move(*held), how, {}, later);
    } else {
      to.fail(std::move(*held), to_caf(error_of_pieces(transfer.error(), size)), later);
    }
    release(queue, later);
  };
  send_in_pieces(to.context().outlet(), how.by->pattern.message, shared_bytes{std::move(arguments)}, std::move(proceed),
                 host, is_reliable);
}

/// A reader may demand more than the router sends at once. Later messages then wait here for the outcome of this one,
/// so that they keep their order and cannot fill the router's queue.
void post_channel::pace_stream(const remote_actor& to, outgoing& message, std::size_t size) {
  const auto cost = std::max(size, stream_message_bytes_min);
  const bool is_full = (stream_bytes_ += cost) >= stream_bytes_max;
  const auto queue = is_full ? std::optional{hold_back(to, message)} : std::nullopt;
  message.done = [this, cost, queue, done = std::move(message.done)](const caf::error& why, compat::host_type* host) {
    stream_bytes_ -= cost;
    done(why, host);
    if (queue) release(*queue, host);
  };
}

/// Holds back the messages that follow `blocker`. Returns the queue for `release`.
caf::actor_id post_channel::hold_back(const remote_actor& to, const outgoing& blocker) {
  const mutex_lock guard{state_->mutex};
  state_->holds_back = true;
  const auto queue = queue_of(to, blocker);
  state_->held.block(queue);
  return queue;
}

/// Sends the messages of a queue until one of them blocks it again.
void post_channel::release(caf::actor_id queue, compat::host_type* host) {
  while (true) {
    mutex_lock guard{state_->mutex};
    auto next = state_->held.release(queue);
    state_->holds_back = !state_->held.empty();
    guard.unlock();
    if (!next) return;
    next->through->transmit(*remote_actor::of(next->handle), std::move(next->message), host);
  }
}

} // namespace hanse::internal
