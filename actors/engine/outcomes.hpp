// What has become of a request. docs/guide/engines.md states the contract.
#pragma once

#include "hanse/actors/base/caf_compat.hpp"
#include "hanse/protocols/wire/envelope.hpp"

namespace hanse {
namespace internal {

request_outcome outcome_of_request(const caf::strong_actor_ptr& asked, const caf::error& why);

} // namespace internal

/// Returns the outcome of a request through this handle, given its error or a copy of that. The error's code does not
/// tell it, because a handler can return any code. Only after `unhandled` is it safe to ask again.
template <class Handle>
request_outcome outcome_of(const Handle& asked, const caf::error& why) {
  return internal::outcome_of_request(caf::actor_cast<caf::strong_actor_ptr>(asked), why);
}

} // namespace hanse
