// Lets code outside of any actor ask an actor of the node, and wait for the answer. Not installed.
#pragma once

#include "hanse/actors/base/caf_compat.hpp"
#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/caf_private/internal/own_threads.hpp"

#include <pthread.h>

namespace hanse::internal {

inline constexpr auto answer_timeout = std::chrono::seconds{30}; ///< the node's actors answer at once or are gone

/// Whether this thread runs actors. Waiting for an actor there may last forever, since it may need this very thread.
inline bool is_actor_thread() {
  static thread_local const bool is_worker = [] { // CAF names a worker before it runs anything
    char name[16] = {};
    if (pthread_getname_np(pthread_self(), name, sizeof name) != 0) return false;
    return std::string_view{name} == "caf.worker" || std::string_view{name} == own_thread_name;
  }();
  return is_worker;
}

/// Error: `permission_denied` inside of an actor.
inline expected<unit> check_may_wait() {
  if (!is_actor_thread()) return ok();
  return error{errc::permission_denied,
               "this call waits, so an actor must not make it; hanse::in_background makes it for "
               "an actor"};
}

/// How code waits that shares its thread with other fibers.
struct fiber_waits {
  std::function<void()> (*waker)(); ///< returns a function by which any thread ends a pause of the calling fiber
  void (*pause)();                  ///< may return before the fiber is woken
};

/// Set in a thread that runs such fibers. `ask` then lets the other fibers run while it waits.
inline thread_local const fiber_waits* fibers_of_thread = nullptr;

/// Sends a request, and pauses the calling fiber until the response has come. Errors: those of the receiver.
expected<caf::message> ask_from_fiber(const node_core& core, const caf::strong_actor_ptr& receiver,
                                      caf::message request);

/// Waits for the answer to a request of `self`.
template <class Result, class Response>
expected<Result> receive(const node_core& core, caf::scoped_actor& self, Response response) {
  expected<Result> result = errc::internal;
  auto on_error = [&result](const caf::error& why) {
    result = why == caf::sec::request_timeout ? error{errc::timed_out, "the node did not answer"} : to_hanse(why);
  };
  const auto is_answered = [&self] { return self->has_next_message(); };
  if (core.services->run_actors(is_answered) && !is_answered()) // CAF 1.1 would wait for the timeout in real time
    return error{errc::timed_out, "the simulated node did not answer"};
  if constexpr (std::is_same_v<Result, unit>)
    std::move(response).receive([&result] { result = unit{}; }, on_error);
  else
    std::move(response).receive([&result](Result& value) { result = std::move(value); }, on_error);
  return result;
}

/// Asks an actor of the node from outside of any actor and waits. Errors: `permission_denied` inside of an actor.
template <class Result, class Handle, class... Ts>
expected<Result> ask(const node_core& core, const Handle& handle, Ts&&... xs) {
  HANSE_CHECK(check_may_wait());
  if (fibers_of_thread) {
    HANSE_TRY(auto response, ask_from_fiber(core, caf::actor_cast<caf::strong_actor_ptr>(handle),
                                            caf::make_message(std::forward<Ts>(xs)...)));
    if constexpr (std::is_same_v<Result, unit>) {
      return ok();
    } else {
      if (!response.template match_elements<Result>()) return to_hanse(caf::make_error(caf::sec::unexpected_response));
      return std::move(response.template get_mutable_as<Result>(0));
    }
  }
  caf::scoped_actor self{core.system};
  // A limit would also count the time for which the process was suspended. A simulation needs one, or it would not end.
  const auto timeout = core.services->is_simulated() ? caf::timespan{answer_timeout} : caf::timespan{caf::infinite};
  return receive<Result>(core, self, compat::request(self.ptr(), handle, timeout, std::forward<Ts>(xs)...));
}

/// Sends the router a message, and waits until it has handled that. An actor without a mailbox does so during the send.
template <class... Ts>
expected<unit> tell_router(const node_core& core, Ts&&... xs) {
  if (dynamic_cast<caf::actor_proxy*>(caf::actor_cast<caf::abstract_actor*>(core.router)) == nullptr)
    return ask<unit>(core, core.router, std::forward<Ts>(xs)...);
  compat::anon_send(core.router, std::forward<Ts>(xs)...);
  return ok();
}

} // namespace hanse::internal
