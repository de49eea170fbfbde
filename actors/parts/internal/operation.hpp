// How the operations of handles run. Each is written once, as steps that never wait, and runs in one actor of the node.
// `perform` makes its two forms of that: one waits for the result, and the other sends it to an actor. Not installed.
#pragma once

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/domain_handle.hpp"
#include "hanse/actors/parts/internal/part_owner.hpp"

#include <future>

namespace hanse::internal {

struct domain_state {
  std::shared_ptr<part_owner> parts;
  identity id;
  std::string name, ticket;
  identity origin; ///< see domain_report::origin
};

/// What a step of an operation works with. Each step passes a copy on to the next one.
struct operation {
  caf::event_based_actor* self = nullptr; ///< the actor that runs it
  std::shared_ptr<part_owner> parts;
  std::function<void(const error&)> fail; ///< ends the operation
  time_ms began_ms = 0;

  const node_core& core() const noexcept { return parts->core(); }
  const part_actors& actors() const noexcept { return parts->actors(); }

  /// Sends a request, and continues with `then`. An error ends the operation. R is `void` for an empty answer.
  template <class R, class Handle, class Then, class... Ts>
  void ask(const Handle& to, std::tuple<Ts...> message, Then then) const {
    auto response =
        std::apply([&](auto&... xs) { return compat::request(self, to, caf::infinite, std::move(xs)...); }, message);
    const std::function<void(const caf::error&)> failed = [fail = fail](const caf::error& why) { fail(to_hanse(why)); };
    if constexpr (std::is_void_v<R>)
      std::move(response).then(std::function<void()>{std::move(then)}, failed);
    else
      std::move(response).then(std::function<void(R&)>{std::move(then)}, failed);
  }

  /// Calls `again` after a pause, or fails with `why` if the operation has lasted for `timeout_ms`.
  void retry(std::uint32_t timeout_ms, const error& why, std::function<void()> again) const;
};

/// Ends an operation with its value.
template <class T>
using finish = std::function<void(T)>;

template <class T>
using first_step = std::function<void(const operation&, const finish<T>&)>;

/// Runs `step` in the node's actor for operations, as soon as the parts run.
void begin_operation(const std::shared_ptr<part_owner>& parts, std::function<void(const error&)> fail,
                     std::function<void(const operation&)> step);

/// Begins an operation, and calls `tell` exactly once. If its steps are dropped because the node stops, that is an
/// error.
template <class T>
void begin_operation(const std::shared_ptr<part_owner>& parts, first_step<T> step,
                     std::function<void(expected<T>)> tell) {
  struct outcome {
    ~outcome() { set(error{errc::cancelled, "the node has stopped"}); }
    void set(expected<T> result) {
      if (const auto first = std::exchange(tell, {})) first(std::move(result));
    }
    std::function<void(expected<T>)> tell;
  };
  const auto once = std::make_shared<outcome>();
  once->tell = std::move(tell);
  const auto fail = [once](const error& why) { once->set(why); };
  begin_operation(parts, fail, [once, step = std::move(step)](const operation& op) {
    step(op, [once](T value) { once->set(std::move(value)); });
  });
}

template <class T>
expected<T> perform(const blocking&, const std::shared_ptr<part_owner>& parts, first_step<T> step) {
  HANSE_CHECK(parts->run());
  const auto promise = std::make_shared<std::promise<expected<T>>>();
  auto result = promise->get_future();
  begin_operation<T>(parts, std::move(step), [promise](expected<T> done) { promise->set_value(std::move(done)); });
  const auto is_done = [&result] { return result.wait_for(std::chrono::seconds{0}) == std::future_status::ready; };
  if (parts->core().services->run_actors(is_done) && !is_done())
    return error{errc::timed_out, "the simulated node did not answer"};
  return result.get();
}

template <class T>
pending<T> perform(const non_blocking& mode, const std::shared_ptr<part_owner>& parts, first_step<T> step) {
  const auto later = std::make_shared<typename pending<T>::state>();
  begin_operation<T>(parts, std::move(step),
                     [later, self = mode.self.lock(), log = parts->core().services](expected<T> done) {
                       if (!self) return;
                       run_in(self, [later, log, done = std::move(done)]() mutable {
                         if (const auto taken = later->finish(std::move(done)); !taken)
                           log->log(log_level::warning, "operation_failed", {{"reason", to_string(taken.error())}});
                       });
                     });
  return pending<T>{later};
}

/// Continues when this node is a member of the domain, and its topics and blocks know at least `members` members.
void await_members(const operation& op, const identity& domain, std::size_t members, std::uint32_t timeout_ms,
                   const std::function<void()>& then);

} // namespace hanse::internal
