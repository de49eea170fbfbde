// The service for actors_protocol. It passes messages for references to the node's gateway, and the reports of the
// router to the handle_table.
#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/caf_private/internal/awaited_responses.hpp"
#include "hanse/actors/engine/internal/calls.hpp"
#include "hanse/actors/engine/internal/handle_table.hpp"
#include "hanse/actors/engine/internal/remote_actor.hpp"
#include "hanse/actors/engine/internal/session_table.hpp"
#include "hanse/actors/engine/proxies.hpp"
#include "hanse/actors/turns/durable_engine.hpp"

namespace hanse::internal {
namespace {

/// Has no mailbox, so that a message to a reference is not overtaken by an answer that came after it.
class handle_service final : public compat::proxy {
public:
  handle_service(caf::actor_config& config, std::shared_ptr<handle_table> table, caf::strong_actor_ptr gateway)
      : compat::proxy(config), table_(std::move(table)), gateway_(std::move(gateway)) {}

  const char* name() const override { return "hanse.handles"; }
  void kill_proxy(compat::host_type*, caf::error) override {}

  bool enqueue(caf::mailbox_element_ptr what, compat::host_type* host) override {
    const auto& content = what->payload;
    if (content.match_elements<std::vector<inbound>>()) return gateway_->get()->enqueue(std::move(what), host);
    if (content.match_elements<tick_atom>()) {
      table_->sweep();
    } else if (content.match_elements<link_up_atom, identity>()) {
      table_->link_up(content.get_as<identity>(1));
    } else if (content.match_elements<engine_reached_atom, identity>()) {
      table_->reached(content.get_as<identity>(1));
    }
    return true;
  }

private:
  const std::shared_ptr<handle_table> table_;
  const caf::strong_actor_ptr gateway_;
};

/// Belongs to an action in a mailbox. An actor that ends destroys the action without running it.
struct mailbox_mark {
  mailbox_mark(const caf::strong_actor_ptr& actor, std::function<void(bool)> done)
      : actor(actor.get()), done(std::move(done)) {}
  mailbox_mark(const mailbox_mark&) = delete;
  mailbox_mark& operator=(const mailbox_mark&) = delete;
  ~mailbox_mark() { done(is_reached && !(is_held && is_ending(actor.lock()))); }

  void reach() {
    is_reached = true;
    // A durable engine has a mailbox of its own, which takes nothing from other nodes during such a wait.
    is_held = durable_engine::current() == nullptr && hold_action_while_awaiting(actor.lock());
  }

  caf::weak_actor_ptr actor;
  std::function<void(bool)> done;
  bool is_reached = false;
  bool is_held = false; ///< behind skipped messages
};

} // namespace

expected<unit> start_handles(node_core& core, own_system own, std::size_t memory_bytes) {
  core.handles = std::make_shared<handle_table>(core);
  const auto gateway = make_gateway(core, nullptr, {}, core.services->self);
  const auto service =
      compat::make_proxy<handle_service>(core.system, core.system.next_actor_id(), core.handles, gateway);
  core.handles->set_service(service, gateway);
  if (core.replaces_middleman) HANSE_CHECK(start_sessions(core, std::move(own), memory_bytes));
  return ask<unit>(core, core.router, add_service_atom_v, actors_protocol().name, service);
}

caf::strong_actor_ptr remote_handle(const node_core& core, const engine_interface& interface, const identity& source,
                                    const identity& destination, const remote_options& options) {
  auto handle = core.handles->handle_of({destination}, &interface, source, options);
  if (handle) {
    if (auto* remote = remote_actor::of(*handle)) remote->choose();
    return std::move(*handle);
  }
  const auto ended = compat::make_proxy<remote_actor>(core.system, core.system.next_actor_id(), core.handles,
                                                      actor_address{destination}, source, options);
  remote_actor::of(ended)->kill_proxy(nullptr, to_caf(handle.error()));
  return ended;
}

void after_mailbox(const caf::strong_actor_ptr& actor, std::function<void(bool is_handled)> done,
                   compat::host_type* host) {
  if (compat::is_blocking(actor)) return done(true);
  auto mark = std::make_shared<mailbox_mark>(actor, std::move(done));
  compat::deliver(actor, nullptr, caf::make_message_id(),
                  caf::make_message(caf::make_action([mark = std::move(mark)] { mark->reach(); })), host);
}

void when(progress point, const caf::strong_actor_ptr& self, const caf::strong_actor_ptr& receiver,
          std::function<void(const caf::error&)> then) {
  auto done = [self, then = std::move(then)](const caf::error& why) { run_in(self, [then, why] { then(why); }); };
  if (auto* remote = remote_actor::of(receiver)) return remote->when(point, self, std::move(done));
  const auto down = caf::make_error(caf::sec::request_receiver_down);
  if (!receiver) return done(down);
  after_mailbox(
      receiver, [done, down](bool is_handled) { done(is_handled ? caf::error{} : down); }, nullptr);
}

} // namespace hanse::internal
