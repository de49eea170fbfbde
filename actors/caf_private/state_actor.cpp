#include "hanse/actors/caf_private/state_actor.hpp"

#include <exception>

namespace hanse::internal {

static thread_local std::exception_ptr thrown_by_constructor;

// Quitting drops the response handlers that the constructor has left. They would use the state that is gone.
void note_constructor_threw(caf::scheduled_actor& actor) {
  actor.quit(caf::make_error(caf::sec::runtime_error, "the engine's constructor threw"));
  thrown_by_constructor = std::current_exception();
}

void rethrow_from_constructor() {
  if (auto thrown = std::exchange(thrown_by_constructor, nullptr)) std::rethrow_exception(std::move(thrown));
}

} // namespace hanse::internal
