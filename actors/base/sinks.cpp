// See internal/sinks.hpp.
#include "hanse/actors/base/internal/sinks.hpp"

namespace hanse::internal {
namespace {

class message_sink final : public compat::proxy {
public:
  message_sink(caf::actor_config& config, std::function<void(caf::message&)> take, sink_reply reply)
      : compat::proxy(config), take_(std::move(take)), reply_(std::move(reply)) {}

  const char* name() const override { return "hanse.sink"; }
  void kill_proxy(compat::host_type*, caf::error) override {}

  bool enqueue(caf::mailbox_element_ptr what, compat::host_type* host) override {
    take_(what->payload);
    if (!what->mid.is_request()) return true;
    if (!reply_) {
      compat::respond(std::move(what), caf::strong_actor_ptr{ctrl()}, {}, host);
      return true;
    }
    const auto content = std::exchange(what->payload, {});
    reply_(content,
           [request = std::make_shared<caf::mailbox_element_ptr>(std::move(what)),
            self = caf::strong_actor_ptr{ctrl()}] { compat::respond(std::move(*request), self, {}, nullptr); });
    return true;
  }

private:
  const std::function<void(caf::message&)> take_;
  const sink_reply reply_;
};

} // namespace

caf::strong_actor_ptr make_sink(caf::actor_system& system, std::function<void(caf::message&)> take, sink_reply reply) {
  return compat::make_proxy<message_sink>(system, system.next_actor_id(), std::move(take), std::move(reply));
}

bool is_sink(const caf::strong_actor_ptr& actor) {
  const auto& behind = *actor->get();
  return typeid(behind) == typeid(message_sink);
}

} // namespace hanse::internal
