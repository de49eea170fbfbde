// Puts an order into a durable engine's outbox, and passes its result on.
#include "hanse/actors/durable/internal/turn_orders.hpp"

#include "hanse/actors/base/internal/sinks.hpp"

namespace hanse::internal {

pending<unit> order_in_turn(durable_engine& turn, const caf::strong_actor_ptr& self, const identity& to,
                            const protocol_id& protocol, shared_bytes body) {
  const auto later = std::make_shared<pending<unit>::state>();
  auto p = note_to({}, to, protocol, std::move(body));
  p.message.kind = message_kind::ask;
  p.reliable = true;
  p.reply_to = make_sink(turn.system, [later, self, log = turn.services](caf::message& content) {
    const auto report = [later, log, fault = content.get_as<std::vector<answer>>(0).front().fault] {
      if (const auto taken = later->finish(fault ? error{fault->code, fault->detail} : ok()); !taken)
        log->log(log_level::warning, "operation_failed", {{"reason", to_string(taken.error())}});
    };
    self ? run_in(self, report) : report();
  });
  turn.machine()->send(std::move(p));
  return pending<unit>{later};
}

} // namespace hanse::internal
