// The gateway of actors that have an ordinary mailbox: a plain engine, or the actors behind a node's references.
//
// CAF does not tell when an actor has handled a one-way message, and cannot take a message out of a mailbox again. So
// this gateway puts *markers* between the messages: actions that the actor runs when it gets there (see
// `after_mailbox`). They give credit back, confirm bursts, and refuse requests that are late.
#pragma once

#include "hanse/actors/engine/gateways/engine_gateway.hpp"

namespace hanse::internal {

class mailbox_gateway final : public engine_gateway {
public:
  mailbox_gateway(caf::actor_config& config, const node_core& core, caf::strong_actor_ptr engine,
                  std::span<const handler_types> handlers, const identity& id, const gateway_options& options,
                  std::shared_ptr<reply_channel> replies)
      : engine_gateway(config, core, std::move(engine), handlers, id, options, std::move(replies)) {}

  std::size_t count_unhandled() override;

private:
  void close(compat::host_type* host) override { requests.close(host); }
  void take_admitted(const arrival& a, compat::host_type* host) override;
  void take_call(const arrival& a, compat::host_type* host) override;
  void enqueue_unless_late(const caf::strong_actor_ptr& receiver, caf::mailbox_element_ptr request,
                           compat::host_type* host) override;
  void note_enqueued(const arrival& a, compat::host_type* host) override;
  bool may_trust(std::size_t size_bytes) override;
  caf::message abilities(const call_header& probe) override;

  expected<unit> deliver_burst(const arrival& a, compat::host_type* host);

  std::atomic<std::size_t> bytes_on_trust_{0}; ///< since the last marker
};

} // namespace hanse::internal
