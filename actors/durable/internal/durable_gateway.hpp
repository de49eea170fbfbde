// The gateway of a durable engine in C++. The router's thread queues each message with the durable_engine. In its turn,
// the message is admitted, decoded and delivered like any other. Its answer and its result are part of the commit.
#pragma once

#include "hanse/actors/engine/gateways/engine_gateway.hpp"

namespace hanse::internal {

class durable_gateway final : public engine_gateway {
public:
  durable_gateway(caf::actor_config& config, const node_core& core, caf::strong_actor_ptr engine,
                  std::span<const handler_types> handlers, const identity& id, const gateway_options& options);

  void take_in_turn(inbound in) { take({&in, 1}, replies_, nullptr); }

private:
  void receive(std::vector<inbound>& messages, compat::host_type* host) override;
  void close(compat::host_type* host) override;
  verdict admit_event(const identity& publisher, const identity& topic) override;
  std::span<const handler_types> handlers_for_events(const identity& topic) override;
  void note_unreadable(const arrival& a, const error& why) override;

  const std::shared_ptr<durable_engine> durable_;
};

} // namespace hanse::internal
