// A result that a later handler of the same engine sets. docs/guide/waiting.md explains it.
#pragma once

#include "hanse/actors/classes/remote.hpp"

#include <list>

namespace hanse {
namespace internal {

/// The callers and tasks that wait for one result.
class waiter_list : public std::enable_shared_from_this<waiter_list> {
public:
  enum class reason { is_set, is_late, is_dropped };
  using callback = std::move_only_function<void(reason)>;

  /// Calls `wake` once: at `wake_all`, or in the running engine when `timeout` has passed.
  void add(caf::timespan timeout, callback wake);
  void wake_all(reason why);

  /// Returns the error of a wait that has ended without the result.
  static error error_of(reason why);

private:
  struct waiter {
    callback wake;
    caf::disposable timer = {};
  };
  std::list<waiter> waiters_;
};

} // namespace internal

/// A result that comes later. A handler can return it, also in a durable engine, and a task can await it. Keep a copy,
/// and `set` that. Only its own engine may use it. It lives in memory, so the waits end with `in_doubt` if the engine
/// ends or drops its last copy first.
template <class T = void>
class deferred {
  using reason = internal::waiter_list::reason;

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
    state_->wake_all(reason::is_set);
  }

  bool is_set() const noexcept { return state_->result.has_value(); }

  /// Returns a copy whose `co_await` ends with `timed_out` after this time.
  deferred within(caf::timespan timeout) const {
    auto copy = *this;
    copy.timeout_ = timeout;
    return copy;
  }

  /// Passes the result to `take` when it is set, or an error if the wait ends before that.
  void then(std::move_only_function<void(const result_type&)> take) const {
    if (state_->result) return take(*state_->result);
    state_->add(timeout_, [&result = state_->result, take = std::move(take)](reason why) mutable {
      why == reason::is_set ? take(*result) : take(internal::waiter_list::error_of(why));
    });
  }

  friend auto operator co_await(deferred x) {
    struct awaiter {
      bool await_ready() { return (result = awaited->state_->result).has_value(); }
      void await_suspend(std::coroutine_handle<> frame) {
        // The wait holds no copy, so that it ends if the engine drops the last one.
        std::exchange(awaited, {})->then([this, next = internal::resumer{frame}](const result_type& set) {
          if (!next.is_waiting()) return;
          result = set;
          next.resume_after({});
        });
      }
      reply<T> await_resume() { return *result ? reply<T>{**std::move(result)} : reply<T>{result->error()}; }

      std::optional<deferred> awaited;
      std::optional<result_type> result = {};
    };
    return awaiter{std::move(x)};
  }

private:
  struct state : internal::waiter_list {
    ~state() { wake_all(reason::is_dropped); }
    std::optional<result_type> result;
  };

  std::shared_ptr<state> state_ = std::make_shared<state>();
  caf::timespan timeout_ = caf::infinite;
};

} // namespace hanse
