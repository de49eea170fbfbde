// The coroutines of an engine. A task runs only in its engine's actor, and the engine handles other messages only while
// the task waits. docs/guide/waiting.md explains them.
#pragma once

#include "hanse/actors/classes/methods.hpp"
#include "hanse/actors/pending.hpp"

#include <coroutine>
#include <stdexcept>

namespace hanse {
namespace internal {

class task_run;

/// Continues a coroutine of the running task, with that task's caller and trace. Call it later, in the same actor.
class resumer {
public:
  explicit resumer(std::coroutine_handle<> frame); ///< throws std::logic_error outside of a task

  /// False if the engine has ended the task. The coroutine's variables are then gone.
  bool is_waiting() const noexcept { return !run_.expired(); }
  void resume() const;

  /// Resumes as a message of its own, so that the code which calls this runs to its end first.
  void resume_after(caf::timespan delay) const;

private:
  std::weak_ptr<task_run> run_;
  std::coroutine_handle<> frame_;
};

/// Returns a callback that stores its argument in a coroutine's `result`, and continues the coroutine.
template <class T>
auto resume_with(std::coroutine_handle<> frame, std::optional<T>& result) {
  return [&result, next = resumer{frame}](T x) {
    if (!next.is_waiting()) return;
    result.emplace(std::move(x));
    next.resume();
  };
}

/// Lets a coroutine wait for the end of some tasks.
class task_join {
public:
  struct final_step : std::suspend_always {
    std::coroutine_handle<> await_suspend(std::coroutine_handle<>) const noexcept {
      return join != nullptr && --join->open_ == 0 ? join->parent_ : std::noop_coroutine();
    }
    task_join* join;
  };

  /// Runs a task until it first waits.
  template <class T>
  void start(task<T>& child) {
    ++open_;
    child.frame_.promise().join = this;
    child.frame_.resume();
  }

  /// If all tasks have ended, the parent goes on without a call. So a loop over such tasks needs no stack.
  bool await_ready() noexcept { return --open_ == 0; }
  void await_suspend(std::coroutine_handle<> parent) noexcept { parent_ = parent; }
  void await_resume() const noexcept {}

  /// Returns the value of a task that has ended, or throws its exception.
  template <class T>
  static value_t<T> take(task<T>& child) {
    auto& ended = child.frame_.promise();
    if (ended.thrown) std::rethrow_exception(ended.thrown);
    if (!ended.value) throw std::logic_error{"a task with a result has ended without co_return"};
    return *std::move(ended.value);
  }

private:
  std::size_t open_ = 1;
  std::coroutine_handle<> parent_;
};

template <class T>
struct task_result {
  template <std::convertible_to<T> Value = T> // `emplace` alone would turn a reply<bool> into whether it has a value
  void return_value(Value&& x) {
    value.emplace(std::forward<Value>(x));
  }
  std::optional<T> value;
};

template <>
struct task_result<void> {
  void return_void() { value.emplace(); }
  std::optional<unit> value;
};

} // namespace internal

/// The result of a coroutine. The coroutine starts when it is awaited, when its handler is called, or when it is passed
/// to engine_context::start. It ends with its engine at the latest.
template <class T = void>
class [[nodiscard("a task starts with co_await or context.start")]] task {
public:
  struct promise_type : internal::task_result<T> {
    task get_return_object() { return task{std::coroutine_handle<promise_type>::from_promise(*this)}; }
    std::suspend_always initial_suspend() const noexcept { return {}; }
    internal::task_join::final_step final_suspend() const noexcept { return {{}, join}; }
    void unhandled_exception() noexcept { thrown = std::current_exception(); }

    internal::task_join* join = nullptr;
    std::exception_ptr thrown;
  };

  task(task&& other) noexcept : frame_(std::exchange(other.frame_, {})) {}
  ~task() {
    if (frame_) frame_.destroy();
  }

  friend auto operator co_await(task&& child) {
    struct awaiter : internal::task_join {
      bool await_ready() {
        start(child);
        return task_join::await_ready();
      }
      T await_resume() { return static_cast<T>(take(child)); }
      task& child;
    };
    return awaiter{{}, child};
  }

private:
  friend class internal::task_join;
  friend class internal::task_run;
  explicit task(std::coroutine_handle<promise_type> frame) : frame_(frame) {}

  std::coroutine_handle<promise_type> frame_;
};

/// `co_await hanse::sleep_for(100ms)` waits on the node's clock, which is virtual in a simulation.
class [[nodiscard("it waits only with co_await")]] sleep_for {
public:
  explicit sleep_for(caf::timespan delay) : delay_(delay) {}

  friend auto operator co_await(sleep_for sleep) {
    struct awaiter : std::suspend_always {
      void await_suspend(std::coroutine_handle<> frame) const { internal::resumer{frame}.resume_after(delay); }
      caf::timespan delay;
    };
    return awaiter{{}, sleep.delay_};
  }

private:
  caf::timespan delay_;
};

/// Waits for an operation of a domain, a topic or content, and returns its result or its error as a `reply`.
template <class T>
auto operator co_await(pending<T> operation) {
  struct awaiter {
    bool await_ready() { return (result = std::exchange(later->result, std::nullopt)).has_value(); }
    void await_suspend(std::coroutine_handle<> frame) {
      const auto resume = internal::resume_with(frame, result);
      later->on_value = resume;
      later->on_error = resume;
      later->is_awaited = true;
    }
    reply<T> await_resume() { return *result ? reply<T>{**std::move(result)} : reply<T>{result->error()}; }

    std::shared_ptr<typename pending<T>::state> later;
    std::optional<expected<T>> result = {};
  };
  return awaiter{std::move(operation).release()};
}

#pragma GCC diagnostic push
#ifndef __clang__ // GCC warns of each coroutine that has a type of an anonymous namespace
#pragma GCC diagnostic ignored "-Wsubobject-linkage"
#endif

namespace internal {

template <class Awaitable>
using awaited_t = value_t<decltype(operator co_await(std::declval<Awaitable>()).await_resume())>;

template <class Awaitable>
task<awaited_t<Awaitable>> as_task(Awaitable x) {
  if constexpr (std::is_void_v<decltype(operator co_await(std::move(x)).await_resume())>) {
    co_await std::move(x);
    co_return unit{};
  } else {
    co_return co_await std::move(x);
  }
}

} // namespace internal

/// Starts several calls, tasks or operations in their order, and waits for all of them. Returns a tuple of their
/// results. If a task throws, this throws when all have ended.
///   auto [paid, reserved] = co_await hanse::when_all(bank.charge(sum), stock.reserve(lot));
template <class... Awaitables>
task<std::tuple<internal::awaited_t<Awaitables>...>> when_all(Awaitables... xs) {
  std::tuple children{internal::as_task(std::move(xs))...};
  internal::task_join join;
  std::apply([&](auto&... child) { (join.start(child), ...); }, children);
  co_await join;
  co_return std::apply(
      [](auto&... child) {
        return std::tuple<internal::awaited_t<Awaitables>...>{internal::task_join::take(child)...};
      },
      children);
}

/// The same for any number of one kind. Returns a vector of their results.
template <class Awaitable>
task<std::vector<internal::awaited_t<Awaitable>>> when_all(std::vector<Awaitable> xs) {
  std::vector<task<internal::awaited_t<Awaitable>>> children;
  internal::task_join join;
  for (auto& x : xs) join.start(children.emplace_back(internal::as_task(std::move(x))));
  co_await join;
  std::vector<internal::awaited_t<Awaitable>> results;
  for (auto& child : children) results.push_back(internal::task_join::take(child));
  co_return results;
}

#pragma GCC diagnostic pop

} // namespace hanse

/// Like HANSE_CHECK and HANSE_TRY, for a coroutine that returns an `expected`:
///   HANSE_CO_TRY(auto paid, co_await bank.charge(sum));
#define HANSE_CO_CHECK(...)                                                                                            \
  do {                                                                                                                 \
    if (auto hanse_check_ = (__VA_ARGS__); !hanse_check_) co_return hanse_check_.error();                              \
  } while (false)
#define HANSE_CO_TRY(var, ...) HANSE_CO_TRY_(HANSE_CONCAT(hanse_try_, __LINE__), var, __VA_ARGS__)
#define HANSE_CO_TRY_(tmp, var, ...)                                                                                   \
  auto tmp = (__VA_ARGS__);                                                                                            \
  if (!tmp) co_return tmp.error();                                                                                     \
  var = *std::move(tmp)
