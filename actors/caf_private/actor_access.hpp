// Reaches past CAF's handles: puts messages into mailboxes, makes proxies, and reads the flags of actors.
#pragma once

#include "hanse/actors/caf_private/long_interfaces.hpp"

#include <caf/actor_cast.hpp>
#include <caf/actor_config.hpp>
#include <caf/actor_proxy.hpp>
#include <caf/actor_system.hpp>
#include <caf/default_attachable.hpp>
#include <caf/make_actor.hpp>
#include <caf/scheduled_actor.hpp>

#include <cstddef>
#include <memory>
#include <mutex>
#include <optional>
#include <type_traits>
#include <utility>

#if __has_include(<caf/anon_mail.hpp>)
#include <caf/anon_mail.hpp>
#define HANSE_HAS_ANON_MAIL
#define HANSE_CAF_LOAD_PARAMETERS caf::version::abi_token // of actor_system_config::load
#else
#define HANSE_CAF_LOAD_PARAMETERS
#endif

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"

namespace hanse::compat {

/// What runs an actor: an execution unit in 0.18, the scheduler later.
using host_type = std::remove_pointer_t<decltype(std::declval<caf::scheduled_actor&>().context())>;

inline caf::mailbox_element_ptr make_element(caf::strong_actor_ptr sender, caf::message_id id, caf::message content) {
  auto element = std::make_unique<caf::mailbox_element>();
  element->sender = std::move(sender);
  element->mid = id;
  element->payload = std::move(content);
  return element;
}

/// Puts a message into the receiver's mailbox, from any thread. If `host` is not null, the receiver runs on it. Returns
/// false if the receiver is gone.
template <class Handle>
bool deliver(const Handle& receiver, caf::strong_actor_ptr sender, caf::message_id id, caf::message content,
             host_type* host) {
  return caf::actor_cast<caf::abstract_actor*>(receiver)->enqueue(
      make_element(std::move(sender), id, std::move(content)), host);
}

/// Answers a message on behalf of its receiver, at any later time and from any thread.
template <class Element>
void respond(std::unique_ptr<Element> what, caf::strong_actor_ptr from, caf::message content, host_type* host) {
  what->payload = std::move(content);
  if constexpr (requires { what->stages; }) {
    if (!what->stages.empty()) { // composed actors: the next one takes the result
      auto next = std::move(what->stages.back());
      what->stages.pop_back();
      next->enqueue(std::move(what), host);
      return;
    }
  }
  auto receiver = std::exchange(what->sender, std::move(from));
  what->mid = what->mid.response_id();
  if (receiver) receiver->enqueue(std::move(what), host);
}

/// Sends a plain message without a sender from within an actor. Results are dropped. Unlike with anon_send, the
/// receiver runs on the caller's worker.
template <class Self, class Handle, class... Ts>
void tell(Self* self, const Handle& receiver, Ts&&... xs) {
  deliver(receiver, nullptr, caf::make_message_id(), caf::make_message(std::forward<Ts>(xs)...), self->context());
}

/// A CAF proxy that tells its monitors when it ends, even if it ends because its last handle is dropped.
class proxy : public caf::actor_proxy {
public:
  using caf::actor_proxy::actor_proxy;

  /// The number of its monitors, links and other attachments. None if another thread is changing them.
  std::optional<std::size_t> attachments() const {
    const std::unique_lock guard{mtx_, std::try_to_lock};
    if (!guard) return std::nullopt;
    std::size_t count = 0;
    for (const auto* a = attachables_head_.get(); a; a = a->next.get()) ++count;
    return count;
  }

protected:
  /// The reason with which it has ended.
  caf::error exit_reason() {
    return exclusive_critical_section([this] { return fail_state_; });
  }

  /// Removes the link to `other` on this side only. Returns whether there was one.
  bool forget_link(const caf::actor_addr& other) {
    return detach(caf::default_attachable::observe_token{other, caf::default_attachable::link}) > 0;
  }

#ifdef HANSE_HAS_ANON_MAIL
  using linkable = caf::abstract_actor;
#else
  using linkable = caf::monitorable_actor;
#endif

private:
#ifdef HANSE_HAS_ANON_MAIL
  void force_close_mailbox() override {}
#else
  void on_destroy() override {
    cleanup(caf::make_error(caf::exit_reason::unreachable), nullptr);
    caf::actor_proxy::on_destroy();
  }
#endif
};

/// Makes a `proxy`. Handles with the same `node` and `id` are equal.
template <class Proxy, class... Ts>
caf::strong_actor_ptr make_proxy_at(caf::actor_system& system, const caf::node_id& node, caf::actor_id id, Ts&&... xs) {
  caf::actor_config config;
  return caf::make_actor<Proxy, caf::strong_actor_ptr>(id, node, &system, config, std::forward<Ts>(xs)...);
}

template <class Proxy, class... Ts>
caf::strong_actor_ptr make_proxy(caf::actor_system& system, caf::actor_id id, Ts&&... xs) {
  return make_proxy_at<Proxy>(system, system.node(), id, std::forward<Ts>(xs)...);
}

inline bool has_ended(const caf::strong_actor_ptr& actor) {
  return actor->get()->getf(caf::abstract_actor::is_terminated_flag);
}

/// Whether the actor has a thread that calls `receive`. Such an actor does not run a caf::action.
inline bool is_blocking(const caf::strong_actor_ptr& actor) {
  return actor->get()->getf(caf::abstract_actor::is_blocking_flag);
}

/// What a serializer needs to find the actors of a system.
inline auto* inspector_context(caf::actor_system& system) {
#ifdef HANSE_HAS_ANON_MAIL
  return &system;
#else
  return system.dummy_execution_unit();
#endif
}

/// Whether an actor that handles a message has no other messages. True if CAF does not tell.
template <class Self>
bool mailbox_is_empty(Self* self) {
  if constexpr (requires { self->mailbox().size(); }) return self->mailbox().size() == 0;
  return true;
}

} // namespace hanse::compat

#pragma GCC diagnostic pop
