// Decodes the events of a topic for one subscriber. See proxies.hpp.
#include "hanse/actors/engine/internal/handle_table.hpp"
#include "hanse/actors/engine/proxies.hpp"

namespace hanse {
namespace {

class event_gateway final : public compat::proxy {
public:
  event_gateway(caf::actor_config& config, std::shared_ptr<internal::handle_table> table,
                caf::strong_actor_ptr subscriber, std::span<const handler_types> handlers)
      : compat::proxy(config), table_(std::move(table)), subscriber_(std::move(subscriber)), handlers_(handlers) {}

  const char* name() const override { return "hanse.event-gateway"; }

  bool enqueue(caf::mailbox_element_ptr what, compat::host_type* host) override {
    if (!what->payload.match_elements<std::vector<topic_delivery>>()) return false;
    caf::strong_actor_ptr sender;
    identity publisher;
    for (const auto& e : what->payload.get_as<std::vector<topic_delivery>>(0)) {
      auto content = decode_message(handlers_, e.body.view());
      if (!content) {
        table_->services().counters.drop(errc::schema_mismatch);
        table_->warn("event_refused", e.publisher, to_string(content.error()));
        continue;
      }
      if (std::exchange(publisher, e.publisher) != e.publisher)
        sender = table_->sender_of(std::nullopt, {e.publisher, {}}, table_->services().self, nullptr);
      compat::deliver(subscriber_, sender, caf::make_message_id(), std::move(*content), host);
    }
    return true;
  }

  void kill_proxy(compat::host_type* host, caf::error reason) override { cleanup(std::move(reason), host); }

private:
  const std::shared_ptr<internal::handle_table> table_;
  const caf::strong_actor_ptr subscriber_;
  const std::span<const handler_types> handlers_;
};

} // namespace

caf::strong_actor_ptr make_event_gateway(const node_core& core, caf::strong_actor_ptr subscriber,
                                         std::span<const handler_types> handlers) {
  return compat::make_proxy<event_gateway>(core.system, core.system.next_actor_id(), core.handles,
                                           std::move(subscriber), handlers);
}

} // namespace hanse
