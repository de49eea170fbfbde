// The port of a gateway. It adds what is particular to CAF: it turns the response of an actor into the bytes of an
// answer, in the thread of that actor.
#pragma once

#include "hanse/actors/engine/handles/proxy_context.hpp"
#include "hanse/actors/port/engine_port.hpp"

namespace hanse::internal {

/// Thread-safe. The numbers of its requests are unique in this process.
class request_tracker : public engine_port {
public:
  request_tracker(std::shared_ptr<proxy_context> context, const identity& self, caf::actor_control_block* gateway,
                  std::shared_ptr<const engine_access> access);

  /// `by`: the actor that gave the answer. It is null if CAF has answered, because the actor had ended before.
  void answered(std::uint64_t number, const caf::message& content, const caf::strong_actor_ptr& by,
                compat::host_type* host);

  /// Ends a request that is not open. `by` has given the answer; null stands for the gateway.
  void finish(const open_request& r, const caf::message& content, compat::host_type* host,
              const caf::strong_actor_ptr& by = nullptr);

  /// Tells the callers of all open requests that no answer will come. Streams do that for those that they still have.
  void close(compat::host_type* host);

private:
  void reply(const open_request& r, const caf::message& content, const caf::strong_actor_ptr& by,
             compat::host_type* host);

  const std::shared_ptr<proxy_context> context_;
  const std::shared_ptr<const engine_access> access_;
};

} // namespace hanse::internal
