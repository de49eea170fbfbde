// An actor with a state whose constructor may throw. CAF frees an actor if an exception leaves its constructor,
// although timers, monitors and messages may refer to it by then. This actor stays whole, and ends like any other.
#pragma once

#include "hanse/actors/caf_private/actor_access.hpp"

#include <concepts>

namespace hanse::internal {

/// Lets the actor quit, and keeps the exception that is being handled for `spawn_with_state`.
void note_constructor_threw(caf::scheduled_actor& actor);

/// Throws the exception that this thread has noted, if there is one.
void rethrow_from_constructor();

/// Like caf::stateful_actor. Spawn it with `spawn_with_state`.
template <class State, class Base>
class state_actor : public Base {
public:
  template <class... Args>
  explicit state_actor(caf::actor_config& config, Args&&... args) : Base(config) {
    try {
      if constexpr (std::is_constructible_v<State, Args&&...>)
        new (&state_) State(std::forward<Args>(args)...);
      else
        new (&state_) State(this, std::forward<Args>(args)...);
      has_state_ = true;
    } catch (...) {
      if constexpr (requires { this->abandon(); }) this->abandon();
      note_constructor_threw(*this);
    }
  }

  ~state_actor() override {} // NOLINT: the union's destructor is deleted

  typename Base::behavior_type make_behavior() override {
    if constexpr (requires { state_.make_behavior(); })
      if (has_state_) return state_.make_behavior();
    return Base::make_behavior();
  }

  void on_exit() override {
    if (std::exchange(has_state_, false)) state_.~State();
  }

  const char* name() const override {
    if constexpr (requires { static_cast<const char*>(*&State::name); })
      return State::name;
    else
      return Base::name();
  }

private:
  union {
    State state_;
  };
  bool has_state_ = false;
};

/// Spawns an actor that derives from a state_actor. Throws what the constructor of its state has thrown.
template <class Actor, class... Args>
caf::strong_actor_ptr spawn_with_state(caf::actor_system& system, Args&&... args) {
  auto actor = caf::actor_cast<caf::strong_actor_ptr>(system.spawn<Actor>(std::forward<Args>(args)...));
  rethrow_from_constructor();
  return actor;
}

} // namespace hanse::internal
