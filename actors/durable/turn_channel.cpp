// See internal/turn_channel.hpp.
#include "hanse/actors/durable/internal/turn_channel.hpp"

#include "hanse/actors/caf_private/internal/engine_watcher.hpp"
#include "hanse/actors/durable/internal/durable_engine.hpp"
#include "hanse/actors/engine/handles/message_scope.hpp"
#include "hanse/actors/engine/handles/remote_actor.hpp"

namespace hanse::internal {
namespace {

void add_to_commit(durable_engine& turn, remote_actor& to, outgoing message) {
  message.deadline_ms = 0; // it is repeated until it has an outcome
  message_scope scope{to.context(), to.source};
  auto arguments = remote_actor::encode_arguments(message);
  if (!arguments) return turn.machine()->spoil(arguments.error());
  const auto& how = to.plan_for(message, *arguments, std::move(scope.passed), call_form::with_result);
  auto p = to.make_post(message, how, *arguments);
  remote_actor::recycle(std::move(*arguments));
  // This cannot fail, because the outbox limits reliable calls. The outbox itself reports the broadcasts that it drops.
  if (!p.is_broadcast) to.await_answer(p, std::move(message), how, nullptr);
  note_sending(p.message);
  turn.machine()->send(std::move(p));
}

void send_after_commit(durable_engine& turn, remote_actor& to, outgoing message) {
  // The outbox on disk frees the bodies of reliable calls early, so their departure says nothing. Only the receiver
  // can tell that they have left.
  if (to.options.reliable) message.awaits_departure = false;
  turn.machine()->defer(
      with_present_cause([&to, alive = to.handle(), held = std::make_shared<outgoing>(std::move(message))] {
        to.send(std::move(*held), nullptr);
      }));
}

} // namespace

bool turn_channel::send(remote_actor& to, outgoing&& message, compat::host_type*) {
  auto& turn = *current_turn();
  if (to.options.reliable && message.kind == call_kind::call && to.where.at)
    add_to_commit(turn, to, std::move(message));
  else
    send_after_commit(turn, to, std::move(message));
  return true;
}

} // namespace hanse::internal
