// Requests whose timeout travels with them. docs/guide/overload.md explains them.
#pragma once

#include "hanse/actors/base/caf_compat.hpp"

namespace hanse {
namespace internal {

/// While it exists, handles of remote actors give this timeout to the requests that this thread sends.
class timeout_scope {
public:
  explicit timeout_scope(caf::timespan timeout) noexcept;
  ~timeout_scope();
  timeout_scope(const timeout_scope&) = delete;
  timeout_scope& operator=(const timeout_scope&) = delete;

  static caf::timespan current() noexcept; ///< caf::infinite outside of a scope

private:
  caf::timespan outer_;
};

caf::timespan time_left_of(const caf::strong_actor_ptr& sender, caf::message_id request);

} // namespace internal

/// Like CAF's `request`, but the receiver learns the timeout, if the request goes through a node.
///   hanse::request_within(self, engine, hanse::time_left(self), args…).then(…);
template <class Self, class Handle, class... Ts>
auto request_within(Self* self, const Handle& receiver, caf::timespan timeout, Ts&&... xs) {
  const internal::timeout_scope scope{timeout};
  return compat::request(self, receiver, timeout, std::forward<Ts>(xs)...);
}

/// Returns how long the caller of the current request still waits: zero if it has given up, and caf::infinite if it has
/// not said. Call it before `make_response_promise`, which takes the request away.
template <class Self>
caf::timespan time_left(Self* self) {
  const auto* request = self->current_mailbox_element();
  return request ? internal::time_left_of(request->sender, request->mid) : caf::timespan{caf::infinite};
}

/// The same for the running handler of a class, also after it has waited: `call.within(hanse::time_left())`.
caf::timespan time_left();

} // namespace hanse
