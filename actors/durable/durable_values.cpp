// See internal/durable_values.hpp. actors/domains/turn_writes.cpp performs the writes.
#include "hanse/actors/durable/internal/durable_values.hpp"

#include "hanse/actors/turns/internal/durable_engines.hpp"

namespace hanse::internal {

pending<unit> write_value_in_turn(durable_engine& turn, const node_core& core, const caf::strong_actor_ptr& self,
                                  const value_write& write) {
  const auto later = std::make_shared<pending<unit>::handlers>();
  auto p = note_to({}, write.domain, value_write_protocol(), shared_bytes{encode_value_write(write)});
  p.message.kind = message_kind::ask;
  p.reliable = true;
  p.reply_to = make_sink(core.system, [later, self, log = core.services](caf::message& content) {
    const auto report = [later, log, fault = content.get_as<std::vector<answer>>(0).front().fault] {
      if (!fault && later->on_value) later->on_value({});
      if (!fault) return;
      const error why{fault->code, fault->detail};
      if (later->on_error) return later->on_error(why);
      log->log(log_level::warning, "operation_failed", {{"reason", to_string(why)}});
    };
    self ? run_in(self, report) : report();
  });
  turn.send(std::move(p));
  return pending<unit>{later};
}

} // namespace hanse::internal
