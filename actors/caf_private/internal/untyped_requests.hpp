// Requests whose types only their caller knows, so that the code which sends them is compiled once.
#pragma once

#include "hanse/actors/caf_private/actor_access.hpp"

#include <caf/detail/behavior_impl.hpp>

#include <functional>

namespace hanse::internal {

/// Returns the id for a new request of `self`. `take` gets the response or the timeout's error, unless `self` ends.
inline caf::message_id expect_response(caf::scheduled_actor& self, caf::timespan timeout,
                                       std::move_only_function<void(caf::message&)> take) {
  struct handler final : caf::detail::behavior_impl {
    bool invoke(caf::detail::invoke_result_visitor& visit, caf::message& response) override {
      timer.dispose();
      take(response);
      visit(caf::unit);
      return true;
    }
    ~handler() override { timer.dispose(); }

    caf::disposable timer;
    std::move_only_function<void(caf::message&)> take;
  };
  const auto id = self.new_request_id(caf::message_priority::normal);
  auto waiting = caf::make_counted<handler>();
  waiting->timer = self.request_response_timeout(timeout, id);
  waiting->take = std::move(take);
  self.add_multiplexed_response_handler(id.response_id(), caf::behavior{caf::behavior::impl_ptr{std::move(waiting)}});
  return id;
}

/// The id of a one-way message whose sender does not get the handler's result.
inline caf::message_id id_without_response() {
  auto id = caf::make_message_id();
  id.mark_as_answered();
  return id;
}

} // namespace hanse::internal
