// See large_messages.hpp.
#include "hanse/node/clients/large_messages.hpp"

#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/base/post_queue.hpp"
#include "hanse/actors/engine/bodies/error_encoding.hpp"
#include "hanse/actors/engine/handles/proxy_context.hpp"
#include "hanse/protocols/routing/gate.hpp"
#include "hanse/protocols/routing/open_calls.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::app {
namespace {

bool needs_pieces(const post& p) {
  return p.message.body.size() > body_size_max;
}

std::size_t held_cost(const post& p) {
  return p.message.body.size() + sizeof(post);
}

} // namespace

void take_piece(internal::proxy_context& context, const identity& engine, const inbound& in) {
  const auto piece = *internal::read_call(in.message.body.view());
  context.plan_sweep();
  const auto kept =
      context.pieces.put(piece.header.transfer, piece.arguments, in.peer, engine, context.services->now_ms());
  if (in.message.kind == message_kind::ask)
    context.posts->add(kept ? internal::answer_post(engine, in.message, shared_bytes{internal::encode_array()})
                            : internal::fault_post(engine, in.message, fault_of(kept.error())),
                       nullptr);
  if (in.delivery) context.posts->add(handled{*in.delivery}, nullptr);
}

expected<std::shared_ptr<void>> join_pieces(internal::proxy_context& context, envelope& message, call_header header) {
  HANSE_TRY(auto large, context.pieces.take(std::exchange(header.transfer, {})));
  auto body = encode(header);
  append(body, large.arguments);
  message.body = shared_bytes{std::move(body)};
  return std::move(large.room);
}

expected<unit> check_joined(const internal::proxy_context& context, std::shared_ptr<const engine_access> access,
                            const inbound& in) {
  const internal::gate rules{.host = context.services->self, .access = std::move(access), .is_in_program = true};
  const auto decided =
      rules.decide(internal::visit_of(in.message, in.peer, internal::read_call(in.message.body.view())));
  if (!decided) return decided.why;
  return ok();
}

shared_bytes take_results(internal::proxy_context& context, answer& a) {
  if (split_call(a.body.view()).header.empty()) return a.body;
  const auto call = internal::read_call(a.body.view());
  if (call && call->header.kind == call_kind::failure) {
    a.fault = from_caf(internal::decode_error(call->arguments));
    return {};
  }
  if (call && !call->header.transfer) return a.body.slice(call->arguments);
  auto large = call ? context.pieces.take(call->header.transfer) : call.error();
  if (large) return shared_bytes{std::move(large->arguments)};
  a.fault =
      fault_of({errc::in_doubt, "the request was handled, but its answer cannot be read: " + to_string(large.error())});
  return {};
}

ordered_sender::ordered_sender(const node_core& core, std::function<void(std::uint64_t, const error&)> fail)
    : context_(core.proxies), fail_(std::move(fail)) {}

void ordered_sender::send(post p, compat::host_type* host) {
  std::unique_lock guard{mutex_};
  const auto ahead = held_.find(p.message.destination);
  if (ahead == held_.end() && !needs_pieces(p)) {
    guard.unlock();
    context_->posts->add(std::move(p), host);
    return;
  }
  if (held_bytes_ + held_cost(p) > client_held_bytes_max) {
    guard.unlock();
    return fail_(p.token, {errc::queue_full, "too many large messages of this program are on their way"});
  }
  held_bytes_ += held_cost(p);
  if (ahead != held_.end()) return ahead->second.push_back(std::move(p));
  held_.try_emplace(p.message.destination);
  guard.unlock();
  transfer(std::move(p), host);
}

void ordered_sender::transfer(post p, compat::host_type* host) {
  const auto cost = held_cost(p);
  auto arguments = std::exchange(p.message.body, {});
  auto proceed = [self = shared_from_this(), p, cost, size = arguments.size()](expected<reference> sent,
                                                                               compat::host_type* later) mutable {
    const auto receiver = p.message.destination;
    if (sent) {
      p.message.body = shared_bytes{encode(call_header{.transfer = *sent, .has_deadline = true})};
      self->context_->posts->add(std::move(p), later);
    } else if (sent.code() == errc::unsupported_version || sent.code() == errc::unsupported_protocol) {
      self->fail_(p.token,
                  {errc::too_long, "the message has " + std::to_string(size) + " bytes, and this receiver takes " +
                                       std::to_string(body_size_max) + "; send larger data as content"});
    } else {
      self->fail_(p.token, sent.error());
    }
    self->release(receiver, cost, later);
  };
  internal::send_in_pieces(context_->outlet(), p.message, std::move(arguments), std::move(proceed), host, p.reliable);
}

/// Sends the messages that have waited, up to the next large one.
void ordered_sender::release(const identity& receiver, std::size_t cost, compat::host_type* host) {
  while (true) {
    std::unique_lock guard{mutex_};
    held_bytes_ -= cost;
    auto& waiting = held_.at(receiver);
    if (waiting.empty()) {
      held_.erase(receiver);
      return;
    }
    auto next = std::move(waiting.front());
    waiting.pop_front();
    guard.unlock();
    if (needs_pieces(next)) return transfer(std::move(next), host);
    cost = held_cost(next);
    context_->posts->add(std::move(next), host);
  }
}

} // namespace hanse::app
