// Chooses a node's channels and an engine's gateway, and connects them with the router. This is the only file that
// knows all three ways of delivery: posts, sessions and durable turns.
#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/caf_module.hpp"
#include "hanse/actors/durable/internal/durable_gateway.hpp"
#include "hanse/actors/durable/internal/turn_channel.hpp"
#include "hanse/actors/engine/gateways/mailbox_gateway.hpp"
#include "hanse/actors/engine/posts/post_replies.hpp"
#include "hanse/actors/engine/sessions/session_factory.hpp"

namespace hanse::internal {
namespace {

/// The service for actors_protocol. It has no mailbox, so that a message to a reference is not overtaken by an answer
/// that came after it.
class handle_service final : public compat::proxy {
public:
  handle_service(caf::actor_config& config, std::shared_ptr<proxy_context> context)
      : compat::proxy(config), context_(std::move(context)) {}

  /// Returns the gateway of the node's references, which most nodes never need. Null if the node has gone before that.
  const caf::strong_actor_ptr& gateway() {
    std::call_once(has_gateway_, [this] {
      if (const auto core = context_->handles.core()) gateway_ = make_gateway(*core, nullptr, {}, core->services->self);
    });
    return gateway_;
  }

  const char* name() const override { return "hanse.handles"; }
  void kill_proxy(compat::host_type*, caf::error) override {}

  bool enqueue(caf::mailbox_element_ptr what, compat::host_type* host) override {
    const auto& content = what->payload;
    if (content.match_elements<std::vector<inbound>>()) {
      const auto& through = gateway();
      return through && through->get()->enqueue(std::move(what), host);
    }
    if (content.match_elements<tick_atom>()) {
      context_->sweep();
    } else if (content.match_elements<link_up_atom, identity>()) {
      context_->dials.end(content.get_as<identity>(1));
      context_->handles.link_up(content.get_as<identity>(1));
    } else if (content.match_elements<engine_reached_atom, identity>()) {
      context_->handles.reached(content.get_as<identity>(1));
    }
    return true;
  }

private:
  const std::shared_ptr<proxy_context> context_;
  std::once_flag has_gateway_;
  caf::strong_actor_ptr gateway_;
};

} // namespace

expected<unit> start_handles(node_core& core, own_system own, std::size_t memory_bytes, bool sweeps_early) {
  const handle_rules rules{.ends_at_loss = core.replaces_middleman,
                           .shares_registry = core.system.has_middleman() && !remoting::of(core.system),
                           .sweeps_early = sweeps_early,
                           .default_access = [](const node_core& of) { return access_of(of, {}); }};
  const auto context = core.proxies = std::make_shared<proxy_context>(core, rules);
  core.handles = {context, &context->handles};
  context->turns = std::make_unique<turn_channel>();
  const auto service = compat::make_proxy<handle_service>(core.system, core.system.next_actor_id(), context);
  context->service = caf::weak_actor_ptr{service.get()};
  if (core.replaces_middleman) {
    auto factory = std::make_unique<session_factory>(*context, core, std::move(own), memory_bytes);
    core.extension = core.sessions = {context, &factory->sessions};
    context->channels = std::move(factory);
    HANSE_CHECK(core.sessions->start(core, static_cast<handle_service*>(service->get())->gateway()));
  } else {
    context->channels = std::make_unique<post_factory>(*context);
  }
  return tell_router(core, add_service_atom_v, actors_protocol().name, service);
}

caf::strong_actor_ptr remote_handle(const node_core& core, const engine_interface& interface, const identity& source,
                                    const identity& destination, const remote_options& options) {
  auto handle = core.handles->handle_of({destination}, &interface, source, options);
  if (handle) {
    if (auto* proxy = remote_actor::of(*handle)) {
      proxy->choose();
      if (options.idempotency_key != 0 && core.is_passing(source)) proxy->refuse_idempotency_key();
    }
    return std::move(*handle);
  }
  // The caller cannot be given an error, so it gets a handle that is down with that error.
  const auto ended = compat::make_proxy<remote_actor>(core.system, core.system.next_actor_id(), core.proxies,
                                                      actor_address{destination}, source, options);
  auto& proxy = *remote_actor::of(ended);
  proxy.set_channel(std::make_unique<post_channel>(proxy));
  proxy.kill_proxy(nullptr, to_caf(handle.error()));
  return ended;
}

void when(progress point, const caf::strong_actor_ptr& self, const caf::strong_actor_ptr& receiver,
          std::function<void(const caf::error&)> then) {
  auto done = [self, then = std::move(then)](const caf::error& why) { run_in(self, [then, why] { then(why); }); };
  if (auto* proxy = remote_actor::of(receiver)) return proxy->when(point, self, std::move(done));
  const auto down = caf::make_error(caf::sec::request_receiver_down);
  if (!receiver) return done(down);
  after_mailbox(receiver, [done, down](bool is_handled) { done(is_handled ? caf::error{} : down); }, nullptr);
}

pending<unit> until(progress point, const caf::strong_actor_ptr& receiver) {
  const auto later = std::make_shared<pending<unit>::state>();
  when(point, running_engine("when_sent or when_handled").ctrl(), receiver,
       [later](const caf::error& why) { static_cast<void>(later->finish(why ? to_hanse(why) : ok())); });
  return pending<unit>{later};
}

} // namespace hanse::internal

caf::strong_actor_ptr hanse::make_gateway(const node_core& core, caf::strong_actor_ptr engine,
                                          std::span<const handler_types> handlers, const identity& id,
                                          gateway_options options) {
  const auto actor_id = core.system.next_actor_id();
  if (options.durable)
    return compat::make_proxy<internal::durable_gateway>(core.system, actor_id, core, std::move(engine), handlers, id,
                                                         options);
  return compat::make_proxy<internal::mailbox_gateway>(core.system, actor_id, core, std::move(engine), handlers, id,
                                                       options, std::make_shared<internal::post_replies>(core.proxies));
}
