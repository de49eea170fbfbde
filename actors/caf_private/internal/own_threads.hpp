// Threads that run only the actors of one node. CAF's middleman has a thread of its own, too. Without one, handlers
// that occupy all of CAF's workers would keep the node from its heartbeats, and its peers would take it for gone.
#pragma once

#include "hanse/actors/caf_private/actor_access.hpp"

#include <caf/event_based_actor.hpp>
#include <caf/stateful_actor.hpp>

#include <functional>

namespace hanse::internal {

inline constexpr char own_thread_name[] = "hanse.node";

/// Thread-safe.
class own_threads {
public:
  /// The actor system does not wait for actors that are `hidden` before it stops its modules.
  own_threads(caf::actor_system& system, bool hidden);
  ~own_threads() { stop(); }
  own_threads(const own_threads&) = delete;
  own_threads& operator=(const own_threads&) = delete;

  /// Ends the threads. Actors that are woken from then on run on CAF's workers.
  void stop();

  compat::host_type* host() const noexcept; ///< runs the actors that it is given on these threads
  const bool hidden;

private:
  class pool;
  std::shared_ptr<pool> pool_;
};

/// An actor that runs on `threads`, whoever wakes it. If those are null, it is an ordinary actor.
template <class Base>
class placed_actor : public Base {
public:
  template <class... Ts>
  placed_actor(caf::actor_config& config, std::shared_ptr<own_threads> threads, Ts&&... xs)
      : Base(config, std::forward<Ts>(xs)...), threads_(std::move(threads)) {}

  using Base::enqueue;
  bool enqueue(caf::mailbox_element_ptr what, compat::host_type* host) override {
    return Base::enqueue(std::move(what), threads_ ? threads_->host() : host);
  }

  void launch(compat::host_type* host, bool is_lazy, bool is_hidden) override {
    Base::launch(threads_ ? threads_->host() : host, is_lazy, is_hidden || (threads_ && threads_->hidden));
  }

private:
  const std::shared_ptr<own_threads> threads_;
};

/// Spawns the actor `Impl` on `threads`, which may be null. `parent` is an actor system or an actor.
template <class Handle, class Impl, caf::spawn_options Options = caf::no_spawn_options, class Parent, class... Ts>
Handle spawn_on(const std::shared_ptr<own_threads>& threads, Parent& parent, Ts&&... xs) {
  return caf::actor_cast<Handle>(parent.template spawn<placed_actor<Impl>, Options>(threads, std::forward<Ts>(xs)...));
}

/// The same for an actor that is only a behaviour.
caf::actor spawn_behavior_on(const std::shared_ptr<own_threads>& threads, caf::actor_system& system,
                             std::function<caf::behavior(caf::event_based_actor*)> make);

} // namespace hanse::internal
