#include "hanse/node/commands/own_messages.hpp"

#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/engine/body.hpp"
#include "hanse/control/tasks/fiber_loop.hpp"
#include "hanse/transport/router/router.hpp"

namespace hanse::app {

using std::chrono::milliseconds;

post ping_to(const identity& node, std::uint32_t ttl_ms) {
  auto p = note_to({}, node, node_protocol(), shared_bytes{*encode_body(std::string{"ping"})}, ttl_ms);
  p.message.kind = message_kind::ask;
  return p;
}

std::uint32_t ttl_of(milliseconds timeout) {
  return static_cast<std::uint32_t>(std::clamp<std::int64_t>(timeout.count(), 1, ttl_max_ms));
}

expected<answer> wait_for_answer_or_fault(node& n, const node_life& life, post p, milliseconds timeout) {
  constexpr milliseconds look_every{100}; // longer: a node that stops waits longer for calls under way
  // The node gives up a little earlier than the caller, to tell whether the message may have been handled.
  p.message.ttl_ms = ttl_of(timeout - timeout / 20);
  const auto may_be_handled = p.reliable;
  const auto deadline = steady_now() + timeout;
  if (internal::engine_watcher::current) {
    auto from_node = p.message;
    if (!from_node.source) from_node.source = n.id();
    internal::note_sending(from_node);
  }
  auto future = n.send(std::move(p));
  const auto await = [&](steady_time by) {
    const auto is_ready = [&](milliseconds within = {}) {
      return future.wait_for(within) == std::future_status::ready;
    };
    if (auto* time = virtual_time::current()) return time->wait(is_ready, by);
    auto* loop = fiber_loop::current();
    if (loop && !is_ready()) loop->pause(by); // the answer wakes it
    return is_ready(loop ? milliseconds{} : std::chrono::ceil<milliseconds>(by - steady_now()));
  };
  while (!await(std::min(deadline, steady_now() + look_every))) {
    if (life.is_ending()) return error{may_be_handled ? errc::in_doubt : errc::cancelled, "the node stops"};
    if (steady_now() >= deadline)
      return error{may_be_handled ? errc::in_doubt : errc::timed_out,
                   "no answer within " + std::to_string(timeout.count()) + " ms"};
  }
  return future.get();
}

expected<answer> wait_for(node& n, const node_life& life, post p, milliseconds timeout) {
  HANSE_TRY(auto a, wait_for_answer_or_fault(n, life, std::move(p), timeout));
  if (a.fault) return error_of(*a.fault);
  return a;
}

error error_of(const fault_body& fault) {
  // Without a category, the error is from an engine in a client program, which has no enum of errors.
  if (fault.code != errc::engine_error || fault.engine_category.empty()) return {fault.code, fault.detail};
  return {fault.code, to_string(to_caf(fault))};
}

} // namespace hanse::app
