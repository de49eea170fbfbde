// Carries the timeout of a request to the proxy that sends it, past CAF. See deadlines.hpp.
#include "hanse/actors/engine/deadlines.hpp"

#include <utility>

namespace hanse::internal {
namespace {

thread_local caf::timespan scoped_timeout = caf::infinite;

} // namespace

timeout_scope::timeout_scope(caf::timespan timeout) noexcept : outer_(std::exchange(scoped_timeout, timeout)) {}

timeout_scope::~timeout_scope() {
  scoped_timeout = outer_;
}

caf::timespan timeout_scope::current() noexcept {
  return scoped_timeout;
}

} // namespace hanse::internal
