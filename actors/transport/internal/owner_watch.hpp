// Lets a blocking actor give up its work when the actor that needs the result has ended.
#pragma once

#include <caf/blocking_actor.hpp>
#include <caf/system_messages.hpp>

#include <chrono>
#include <functional>

namespace hanse {

/// Returns a function that tells whether `owner` has ended. Call it only in `self`.
template <class Handle>
std::function<bool()> watch_owner(caf::blocking_actor* self, const Handle& owner) {
  self->monitor(owner);
  return [self, has_ended = false]() mutable {
    self->receive([&](const caf::down_msg&) { has_ended = true; }, caf::after(std::chrono::milliseconds{0}) >> [] {});
    return has_ended;
  };
}

} // namespace hanse
