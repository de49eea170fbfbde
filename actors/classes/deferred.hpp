// A result that a later handler of the same engine sets. docs/guide/waiting.md explains it.
#pragma once

#include "hanse/actors/classes/remote.hpp"

namespace hanse {

/// A result that comes later. A handler can return it, also in a durable engine, and a task can await it. Keep a copy,
/// and `set` that. Only its own engine may use it. It lives in memory, so a caller gets `in_doubt` if the engine ends
/// or drops the last copy first.
template <class T = void>
class deferred {
public:
  using result_type = expected<internal::value_t<T>>;

  deferred() = default;

  /// Has its value or its error already.
  template <std::convertible_to<result_type> Result>
  deferred(Result result) { // NOLINT: implicit, so that a handler can return either
    set(std::move(result));
  }

  /// Sends the call, whose reply becomes the result.
  deferred(call<T> forwarded) { // NOLINT: likewise
    std::move(forwarded).then(&internal::running_engine("a deferred call"),
                              [copy = *this](reply<T> x) { copy.set(internal::with_doubt_in_code(std::move(x))); });
  }

  /// Answers the callers, and wakes the tasks after the present handler. Only the first result counts.
  void set(result_type result = unit{}) const {
    if (state_->result) return;
    state_->result.emplace(std::move(result));
    for (auto& waiter : std::exchange(state_->waiters, {})) waiter(*state_->result);
  }

  bool is_set() const noexcept { return state_->result.has_value(); }

  /// Calls `take` within `set`, or at once if the result is set.
  void then(std::move_only_function<void(const result_type&)> take) const {
    if (state_->result) return take(*state_->result);
    state_->waiters.push_back(std::move(take));
  }

  friend auto operator co_await(deferred x) {
    struct awaiter {
      bool await_ready() const noexcept { return awaited.is_set(); }
      void await_suspend(std::coroutine_handle<> frame) const {
        awaited.then([next = internal::resumer{frame}](const result_type&) { next.resume_after({}); });
      }
      result_type await_resume() const { return *awaited.state_->result; }

      deferred awaited;
    };
    return awaiter{std::move(x)};
  }

private:
  struct state {
    std::optional<result_type> result;
    std::vector<std::move_only_function<void(const result_type&)>> waiters;
  };
  std::shared_ptr<state> state_ = std::make_shared<state>();
};

} // namespace hanse
