// Handles that have the methods of an interface, and the calls that these methods return. docs/guide/engines.md
// explains them.
#pragma once

#include "hanse/actors/classes/task.hpp"
#include "hanse/protocols/wire/envelope.hpp"

#include <mutex>

namespace hanse {

struct node_core;
template <class Interface>
class committee;

namespace internal {
[[noreturn]] void throw_failed_call(const error& why);
} // namespace internal

/// The result of a call or its error, like an `expected`. It also says whether the handler has run.
template <class T = void>
class [[nodiscard]] reply : public expected<internal::value_t<T>> {
public:
  reply(internal::value_t<T> value) : expected<internal::value_t<T>>(std::move(value)) {} // NOLINT: implicit
  reply(hanse::error why, request_outcome outcome = request_outcome::failed)              // NOLINT: implicit
      : expected<internal::value_t<T>>(std::move(why)), outcome_(outcome) {}

  /// The error's code does not tell this, because a handler can return any code. Only after `unhandled` is it safe to
  /// call again.
  request_outcome outcome() const noexcept { return outcome_; }

  /// Any call can fail, so these throw a std::runtime_error with the error's text if there is no value.
  template <class Self>
  auto&& value(this Self&& self) {
    if (!self) internal::throw_failed_call(self.error());
    return std::forward<Self>(self).expected<internal::value_t<T>>::value();
  }
  template <class Self>
  auto&& operator*(this Self&& self) {
    return std::forward<Self>(self).value();
  }
  auto* operator->(this auto&& self) { return &self.value(); }

private:
  request_outcome outcome_ = request_outcome::answered;
};

namespace internal {

/// Returns the actor of the engine whose code this thread runs. Throws std::logic_error, with `what`, if there is none.
caf::scheduled_actor& running_engine(std::string_view what);

/// The engine that the copies of a handle stand for. A CAF handle ends for good with its actor, or when its node cannot
/// be reached. This takes a new one then, because the engine may be back. Thread-safe.
class handle_target : public std::enable_shared_from_this<handle_target> {
public:
  /// How the program has asked for the handle. A handle from a message has no such origin.
  struct origin {
    std::weak_ptr<const node_core> core;
    identity source; ///< none: the node
    identity destination;
  };

  handle_target(caf::strong_actor_ptr actor, const engine_interface& interface, origin asked)
      : interface_(interface), origin_(std::move(asked)), actor_(std::move(actor)) {}

  caf::strong_actor_ptr actor(bool for_request = true);

private:
  const engine_interface interface_;
  const origin origin_;
  std::mutex mutex_;
  caf::strong_actor_ptr actor_;
};

/// The part of a call that does not depend on its types.
struct untyped_call {
  using response = reply<caf::message>;

  void start(caf::scheduled_actor& self, std::move_only_function<void(response)> done) &&;
  response wait() &&;
  void send() &&;

  std::shared_ptr<handle_target> target; ///< null for an empty handle
  caf::message content;
  caf::timespan timeout = caf::infinite;
};

error unexpected_results(const caf::message& results);

/// Describes the exception that is being handled, which `thrower` has thrown.
error error_of_exception(std::string_view thrower);

/// Lets the error of a call that is in doubt have that code, so that a handler which returns it passes the doubt on.
template <class T>
expected<value_t<T>> with_doubt_in_code(reply<T> x) {
  if (x.outcome() != request_outcome::in_doubt || x.code() == errc::in_doubt) return x;
  return error{errc::in_doubt, to_string(x.error())};
}

} // namespace internal

/// A call that is not sent yet. `co_await` sends it in an engine, and returns its `reply`.
template <class T = void>
class [[nodiscard("a call leaves with co_await, get() or send()")]] call {
public:
  explicit call(internal::untyped_call untyped) : untyped_(std::move(untyped)) {}

  /// Limits the wait, and tells the receiver this deadline. Without it, the caller waits for as long as the receiver
  /// can be reached and works on the call.
  call within(caf::timespan timeout) && {
    untyped_.timeout = timeout;
    return std::move(*this);
  }

  /// Sends the call, and blocks this thread until the reply has come. In an actor or a simulation, it sends nothing,
  /// and fails with `permission_denied`.
  reply<T> get() && { return typed(std::move(untyped_).wait()); }

  /// Sends the call as a one-way message. The sender learns neither the result nor an error of the handler.
  void send() && { std::move(untyped_).send(); }

  /// Sends the call from any event-based CAF actor, and passes the reply to `done` in that actor.
  template <std::invocable<reply<T>> Done>
  void then(caf::scheduled_actor* self, Done done) && {
    std::move(untyped_).start(*self, [done = std::move(done)](auto x) mutable { done(typed(std::move(x))); });
  }

  friend auto operator co_await(call x) {
    struct awaiter : std::suspend_always {
      void await_suspend(std::coroutine_handle<> frame) {
        std::move(unsent).then(&internal::running_engine("co_await"), internal::resume_with(frame, result));
      }
      reply<T> await_resume() { return *std::move(result); }

      call unsent;
      std::optional<reply<T>> result = {};
    };
    return awaiter{{}, std::move(x)};
  }

private:
  static reply<T> typed(internal::untyped_call::response x) {
    if (!x) return {x.error(), x.outcome()};
    if (!internal::response<T>::fits(*x)) return {internal::unexpected_results(*x), request_outcome::in_doubt};
    return internal::response<T>::unpack(*x);
  }

  internal::untyped_call untyped_;
};

namespace internal {

template <literal Name, class Result, class... Arguments>
struct stub<method<Name, Result, Arguments...>> {
  call<Result> operator()(Arguments... xs) const {
    return call<Result>{
        {target ? target->shared_from_this() : nullptr, method<Name, Result, Arguments...>::message(std::move(xs)...)}};
  }

  handle_target* target = nullptr; ///< the `remote` around it holds the reference
};

/// The interface of a topic needs no protocol, and is then empty.
template <class Interface>
engine_interface interface_if_named() {
  if constexpr (requires { Interface::protocol; }) return interface_of<Interface>();
  return {};
}

template <class Stubs, class... Members>
Stubs stubs_for(handle_target* target, method_list<Members...>) {
  return {Members{target}...};
}

} // namespace internal

/// A handle to an engine, on any node. It has the methods of `Interface`, and each of them returns a `call`. It stands
/// for the engine's identity, so it works again after a restart or an outage. A handle can be an argument or a result.
/// Cheap to copy. The calls of an empty handle fail with `bad_value`.
template <class Interface>
class remote : public internal::methods_of<Interface>::stubs {
public:
  remote() = default;
  remote(const remote&) = default; // a move would leave the pointers of the stubs behind
  remote& operator=(const remote&) = default;

  /// Takes the CAF handle of an actor that has at least these methods.
  template <std::convertible_to<actor_t<Interface>> Handle>
  remote(const Handle& actor) : remote(caf::actor_cast<caf::strong_actor_ptr>(actor), {}) {} // NOLINT: implicit

  /// Takes the handle of an interface that has at least these methods.
  template <class Other>
    requires std::convertible_to<actor_t<Other>, actor_t<Interface>>
  remote(const remote<Other>& other) : remote(other.hanse_target_) {} // NOLINT: implicit

  remote(const caf::strong_actor_ptr& actor, internal::handle_target::origin asked)
      : remote(actor ? std::make_shared<internal::handle_target>(actor, internal::interface_if_named<Interface>(),
                                                                 std::move(asked))
                     : nullptr) {}

  explicit operator bool() const noexcept { return hanse_target_ != nullptr; }
  friend bool operator==(const remote& a, const remote& b) { return to_actor(a) == to_actor(b); }

  template <class Other>
  friend actor_t<Other> to_actor(const remote<Other>& handle);

  template <class Inspector>
  friend bool inspect(Inspector& f, remote& x) {
    const auto interface = interface_of<Interface>();
    auto actor = caf::actor_cast<caf::strong_actor_ptr>(to_actor(x));
    if (!internal::inspect_handle(f, actor, &interface)) return false;
    if constexpr (Inspector::is_loading) x = remote{actor, {}};
    return true;
  }

private:
  template <class Other>
  friend class remote;
  friend class committee<Interface>;

  explicit remote(std::shared_ptr<internal::handle_target> target)
      : internal::methods_of<Interface>::stubs(internal::stubs_for<typename internal::methods_of<Interface>::stubs>(
            target.get(), typename internal::methods_of<Interface>::list{})),
        hanse_target_(std::move(target)) {}

  std::shared_ptr<internal::handle_target> hanse_target_; ///< named so that it hides no method
};

/// Returns the typed CAF handle that is behind a handle now, for monitors, links and CAF's own ways to send.
template <class Interface>
actor_t<Interface> to_actor(const remote<Interface>& handle) {
  return caf::actor_cast<actor_t<Interface>>(handle ? handle.hanse_target_->actor() : nullptr);
}

/// The handle to an engine: a `remote` for a class, and the CAF handle itself for a caf::typed_actor.
template <class Interface>
using handle_t = std::conditional_t<internal::class_interface<Interface>, remote<Interface>, Interface>;

namespace internal {

template <class Interface>
handle_t<Interface> handle_cast(const caf::strong_actor_ptr& actor, const std::shared_ptr<node_core>& core,
                                const identity& source, const identity& destination) {
  if constexpr (class_interface<Interface>)
    return {actor, {core, source, destination}};
  else
    return caf::actor_cast<Interface>(actor);
}

template <class Handle>
caf::strong_actor_ptr untyped(const Handle& handle) {
  if constexpr (requires { to_actor(handle); })
    return caf::actor_cast<caf::strong_actor_ptr>(to_actor(handle));
  else
    return caf::actor_cast<caf::strong_actor_ptr>(handle);
}

} // namespace internal
} // namespace hanse
