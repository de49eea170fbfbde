// The differences between the public interfaces of CAF 0.18.7 and 1.1 that Hanse meets. Feature tests detect them,
// because CAF_VERSION is wrong in 1.0 and 1.1. The folder caf_private has what CAF does not offer to programs.
#pragma once

#include "hanse/actors/caf_private/actor_access.hpp"

#include <caf/actor_cast.hpp>
#include <caf/actor_system.hpp>
#include <caf/byte_buffer.hpp>
#include <caf/scheduled_actor.hpp>
#include <caf/scoped_actor.hpp>
#include <caf/send.hpp>
#include <caf/type_id.hpp>
#include <caf/typed_actor.hpp>
#include <caf/typed_event_based_actor.hpp>

#include <chrono>
#include <cstddef>
#include <string_view>
#include <type_traits>
#include <utility>

// Where CAF has its mail API it deprecates send and request; brokers have no mail API in 1.1, so both are used below.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"

namespace hanse::compat {

/// caf::string_view in 0.18, std::string_view later.
using string_view_type = std::decay_t<decltype(caf::type_name_v<int32_t>)>;

inline std::string_view to_std(string_view_type text) {
  return {text.data(), text.size()};
}

/// caf::byte in 0.18, std::byte later.
using byte_type = caf::byte_buffer::value_type;

/// The CAF type name of T as written in its type-id block.
template <class T>
std::string_view type_name() {
  return to_std(caf::type_name_v<T>);
}

inline std::string_view type_name(caf::type_id_t id) {
  return to_std(caf::query_type_name(id));
}

/// Sends a plain message.
template <class Self, class Handle, class... Ts>
void send(Self* self, const Handle& receiver, Ts&&... xs) {
  if constexpr (requires { self->mail(std::forward<Ts>(xs)...).send(receiver); })
    self->mail(std::forward<Ts>(xs)...).send(receiver);
  else
    self->send(receiver, std::forward<Ts>(xs)...);
}

/// Sends a plain message to `self` after `delay`.
template <class Self, class... Ts>
void delayed_send_to_self(Self* self, std::chrono::milliseconds delay, Ts&&... xs) {
  if constexpr (requires { self->mail(std::forward<Ts>(xs)...); })
    self->mail(std::forward<Ts>(xs)...).delay(delay).send(self);
  else
    self->delayed_send(self, delay, std::forward<Ts>(xs)...);
}

/// Sends a request; `.then(…)` on the result as usual.
template <class Self, class Handle, class... Ts>
auto request(Self* self, const Handle& receiver, caf::timespan timeout, Ts&&... xs) {
  if constexpr (requires { self->mail(std::forward<Ts>(xs)...).request(receiver, timeout); })
    return self->mail(std::forward<Ts>(xs)...).request(receiver, timeout);
  else
    return self->request(receiver, timeout, std::forward<Ts>(xs)...);
}

/// Sends a plain message without a sender.
template <class Handle, class... Ts>
void anon_send(const Handle& receiver, Ts&&... xs) {
#ifdef HANSE_HAS_ANON_MAIL
  caf::anon_mail(std::forward<Ts>(xs)...).send(receiver);
#else
  caf::anon_send(receiver, std::forward<Ts>(xs)...);
#endif
}

/// Calls `f(const caf::error& reason)` once when the actor behind `handle` terminates, or at once if it has. `f` runs
/// in the thread that terminates the actor, so it must only send a message.
template <class Handle, class F>
void on_termination(const Handle& handle, F f) {
  caf::actor_cast<caf::abstract_actor*>(handle)->attach_functor(std::move(f));
}

/// The error of CAF's middleman for a message that its receiver cannot read.
template <class Sec = caf::sec>
caf::error malformed_message() {
  if constexpr (requires { Sec::malformed_message; })
    return caf::make_error(Sec::malformed_message);
  else
    return caf::make_error(Sec::malformed_basp_message);
}

// The handlers below are deprecated from 1.1 on in favour of entries in the behavior, which 0.18 does not have.

/// Drops errors that nobody waits for. Otherwise, an error reply to a plain send would end its sender.
template <class Self>
void ignore_stray_errors(Self* self) {
  self->set_error_handler([](caf::scheduled_actor*, caf::error&) {});
}

/// Calls `f(const std::exception_ptr&)` when a handler throws. The actor ends with the caf::error that `f` returns.
template <class F>
void on_exception(caf::scheduled_actor* self, F f) {
  self->set_exception_handler(
      [f = std::move(f)](caf::scheduled_actor*, std::exception_ptr& thrown) { return f(thrown); });
}

} // namespace hanse::compat

#pragma GCC diagnostic pop
