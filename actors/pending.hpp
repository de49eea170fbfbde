// The two forms of an operation on a domain or topic: one that waits, and one for actors that continues in the actor.
#pragma once

#include "hanse/crypto/error.hpp"

#include <caf/actor_control_block.hpp>

#include <functional>
#include <memory>
#include <optional>

namespace hanse {

/// The result of an operation that an actor has begun. A task awaits it with `co_await`, which returns a
/// `reply<T>`. The operation goes on whether or not anybody waits for it.
template <class T>
class pending {
public:
  struct state {
    /// Passes the result on, or keeps it for a later `co_await`. Returns an error that nobody has taken. Call it in the
    /// actor.
    expected<unit> finish(expected<T> done) {
      if (done && on_value) {
        on_value(*std::move(done));
      } else if (!done && on_error) {
        on_error(done.error());
      } else if (!result.emplace(std::move(done))) {
        return result->error();
      }
      return ok();
    }

    std::function<void(T)> on_value;
    std::function<void(const error&)> on_error;
    std::optional<expected<T>> result;
    bool is_awaited = false; ///< by a task
  };
  explicit pending(std::shared_ptr<state> later) : later_(std::move(later)) {}

  /// Calls one of the two functions later in the actor, like a message handler. Call it before the present handler
  /// returns. `on_value` takes no argument if T is `unit`. Without `on_error`, the node logs the error as a warning.
  template <class OnValue>
  void then(OnValue on_value, std::function<void(const error&)> on_error = {}) && {
    if constexpr (std::is_same_v<T, unit>)
      later_->on_value = [on_value = std::move(on_value)](unit) mutable { on_value(); };
    else
      later_->on_value = std::move(on_value);
    later_->on_error = std::move(on_error);
  }

  std::shared_ptr<state> release() && { return std::move(later_); }

private:
  std::shared_ptr<state> later_;
};

/// Operations wait for their result. In an actor, they fail with `permission_denied`.
struct blocking {
  template <class T>
  using result = expected<T>;
};

/// Operations return at once, and continue in the actor `self`. Only that actor may call them.
struct non_blocking {
  template <class T>
  using result = pending<T>;
  caf::weak_actor_ptr self;
};

/// Ends a subscription or a watch. Dropping it ends nothing: both last until their actor or the node ends.
class subscription {
public:
  explicit subscription(std::function<void()> cancel) : cancel_(std::move(cancel)) {}

  /// Returns at once. What is on its way to the subscriber may still arrive.
  void cancel() const { cancel_(); }

private:
  std::function<void()> cancel_;
};

} // namespace hanse
