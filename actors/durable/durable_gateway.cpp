// See internal/durable_gateway.hpp.
#include "hanse/actors/durable/internal/durable_gateway.hpp"

#include "hanse/actors/durable/internal/turn_replies.hpp"

namespace hanse::internal {

durable_gateway::durable_gateway(caf::actor_config& config, const node_core& core, caf::strong_actor_ptr engine,
                                 std::span<const handler_types> handlers, const identity& id,
                                 const gateway_options& options)
    : engine_gateway(config, core, std::move(engine), handlers, id, options,
                     std::make_shared<turn_replies>(options.durable)),
      durable_(options.durable) {}

void durable_gateway::receive(std::vector<inbound>& messages, compat::host_type* host) {
  requests.receive(messages, host);
  if (!messages.empty()) durable_->machine()->push(std::move(messages));
}

void durable_gateway::close(compat::host_type*) {
  durable_->machine()->close();
}

verdict durable_gateway::admit_event(const identity& publisher, const identity& topic) {
  if (topic == engine_id) return {}; // it is no event
  const auto core = core_.lock();
  if (!core) return {verdict::kind::no, {errc::engine_down, "the node has stopped"}};
  return verdict_on_events(*core, *gate_, publisher);
}

/// Only a stored event can come before its subscription. The subscription of an earlier run has let that one in.
std::span<const handler_types> durable_gateway::handlers_for_events(const identity& topic) {
  const auto subscribed = durable_->event_handlers.find(topic);
  return subscribed != durable_->event_handlers.end() ? subscribed->second : engine_gateway::handlers_for_events(topic);
}

/// A refused message that its sender still has is the sender's matter. Any other must not get lost.
void durable_gateway::note_unreadable(const arrival& a, const error& why) {
  const bool is_event = !a.in.peer && a.in.message.destination != engine_id;
  const bool is_named_event = is_event && a.to.handlers && names_handler(a.to.handlers->list(), a.payload);
  if (is_event || why.code != errc::permission_denied || a.in.was_kept)
    durable_->machine()->set_unreadable(why, is_named_event);
}

} // namespace hanse::internal
