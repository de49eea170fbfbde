// Makes the state of a typed actor from a class: constructs its object, and passes each message to a method.
#pragma once

#include "hanse/actors/caf_private/sliced_actor.hpp"
#include "hanse/actors/classes/deferred.hpp"
#include "hanse/actors/engine/deadlines.hpp"

#include <list>

namespace hanse {

class durable_context;
class engine_context;

template <class Interface, class... Handlers>
typename Interface::behavior_type object_behavior(Handlers... handlers); // objects.hpp defines it

namespace internal {

struct durable_parts;

/// The tasks of one engine. Only its actor uses it.
class task_set : public std::enable_shared_from_this<task_set> {
public:
  /// Makes the set, and lets `context` and its later copies start tasks in it.
  static std::shared_ptr<task_set> make(caf::scheduled_actor& actor, engine_context& context);

  /// Runs the engine's constructor. What that starts or sends waits until the node knows the engine.
  void construct(const std::function<void()>& constructor);
  void make_behavior();

  /// Runs a handler for the actor's current message. Returns the response if the handler has not waited.
  std::optional<caf::message> serve(task<caf::message> handler);

  /// Returns the function that answers the actor's current message.
  std::move_only_function<void(caf::message)> answer_later();
  void start(task<caf::message> work);
  void end_all() noexcept;

  caf::scheduled_actor& actor() const noexcept { return *actor_; }

private:
  friend class task_run;
  void run_early_work();

  caf::scheduled_actor* actor_ = nullptr;
  std::weak_ptr<const node_core> core_;
  std::string name_; ///< of the engine, for the log
  bool is_durable_ = false;
  engine_scope::work_list early_work_;
  std::list<std::shared_ptr<task_run>> runs_; ///< in the order of their start, so that a simulation ends them alike
};

template <class T>
inline constexpr bool is_task = false;
template <class T>
inline constexpr bool is_task<task<T>> = true;

template <class T>
inline constexpr bool is_deferred = false;
template <class T>
inline constexpr bool is_deferred<deferred<T>> = true;

template <class T>
inline constexpr bool is_promise = false;
template <class... Ts>
inline constexpr bool is_promise<promise<Ts...>> = true;

template <auto Method>
using returned_by = typename function_parts<decltype(Method)>::returned;

template <auto Method>
inline constexpr bool has_object = !std::is_void_v<typename function_parts<decltype(Method)>::state>;

/// Calls a method, which may be static.
template <auto Method, class Class, class... Ts>
decltype(auto) invoke([[maybe_unused]] Class& on, Ts&&... xs) {
  if constexpr (std::is_member_function_pointer_v<decltype(Method)>)
    return (on.*Method)(std::forward<Ts>(xs)...);
  else
    return Method(std::forward<Ts>(xs)...);
}

/// Returns the response for what `produce` returns.
template <class Produce>
caf::message response_from(Produce produce) {
  if constexpr (std::is_void_v<decltype(produce())>) {
    produce();
    return {};
  } else {
    return response_of(produce());
  }
}

#pragma GCC diagnostic push
#ifndef __clang__ // GCC warns of each coroutine that has a type of an anonymous namespace
#pragma GCC diagnostic ignored "-Wsubobject-linkage"
#endif

/// Keeps the arguments of a coroutine, so that it may take them by reference.
template <auto Method, class Class, class... Ts>
task<caf::message> run_method(Class& on, Ts... xs) {
  co_return response_of(co_await as_task(internal::invoke<Method>(on, std::move(xs)...)));
}

/// Keeps only the error of a task that nobody awaits.
template <class T>
task<caf::message> run_alone(task<T> work) {
  static_assert(std::is_void_v<typename result_of<T>::type>,
                "nobody would get this task's result; let it return task<> or task<expected<unit>>");
  co_return response_of(co_await as_task(std::move(work)));
}

#pragma GCC diagnostic pop

/// What a class adds to the handler_types of a method of its interface.
struct method_flags {
  bool may_wait = false, is_for_events = false;
};

/// Returns a copy of the handlers that lasts as long as the process, with these flags.
std::span<const handler_types> keep_with_flags(std::span<const handler_types> handlers,
                                               std::initializer_list<method_flags> flags);

/// The facts about a class that implements an interface.
template <class Interface, class Class, class Pointers = pointers_t<Interface, Class>>
struct implementation;

template <class Interface, class Class, auto... Methods>
struct implementation<Interface, Class, pointer_list<Methods...>> {
  static constexpr bool has_objects = (has_object<Methods> || ...);
  static constexpr bool has_coroutines = (is_task<returned_by<Methods>> || ...);

  /// The handlers of the interface, which say whether this class may answer them later.
  [[gnu::visibility("hidden")]] static std::span<const handler_types> handlers() {
    static const auto all = keep_with_flags(
        handlers_of<Interface>(), {method_flags{is_task<returned_by<Methods>> || is_deferred<returned_by<Methods>>,
                                                is_event_method<Class, Methods>}...});
    return all;
  }
};

template <class Class, class... Args>
inline constexpr bool takes_plain_context = std::is_constructible_v<Class, engine_context, Args...>;
template <class Class, class... Args>
inline constexpr bool takes_durable_context =
    !takes_plain_context<Class, Args...> && std::is_constructible_v<Class, durable_parts, Args...>;

/// Whether Hanse can call a constructor with these arguments, after a context or without one.
template <class Class, class... Args>
inline constexpr bool constructible_with =
    takes_plain_context<Class, Args...> || takes_durable_context<Class, Args...> ||
    std::is_constructible_v<Class, Args...>;

template <class Interface, class Class, class Context>
class class_state {
  using facts = implementation<Interface, Class>;
  using behavior = typename actor_t<Interface>::behavior_type;
  static constexpr bool is_durable = std::is_same_v<Context, durable_context>;

public:
  static constexpr bool refuses_late_requests = requires { requires Class::refuses_late_requests; };
  static constexpr auto hanse_for_siblings = handlers_for_siblings<Class>();
  static constexpr auto hanse_for_members = handlers_for_members<Class>();
  static std::span<const handler_types> handlers() { return facts::handlers(); }

  template <class... Args>
  class_state(caf::scheduled_actor* self, Context context, Args&&... xs) : tasks_(task_set::make(*self, context)) {
    tasks_->construct([&] {
      if constexpr (std::is_constructible_v<Class, Context, Args...>)
        object_.emplace(std::move(context), std::forward<Args>(xs)...);
      else if constexpr (std::is_constructible_v<Class, Args...>) // otherwise, spawn_engine has reported it
        object_.emplace(std::forward<Args>(xs)...);
    });
  }

  ~class_state() { tasks_->end_all(); } // their variables may refer to the object

  behavior make_behavior() {
    tasks_->make_behavior();
    return make(typename methods_of<Interface>::list{}, pointers_t<Interface, Class>{},
                typename continuations_of<Class>::type{});
  }

private:
  template <class... Methods, auto... Pointers, auto... Continuations>
  behavior make(method_list<stub<Methods>...>, pointer_list<Pointers...>, pointer_list<Continuations...>) {
    if constexpr (sizeof...(Pointers) == 0) {
      methods_of<Interface>::template name_missing_method<Class>();
      return behavior::make_empty_behavior();
    } else if constexpr (facts::has_objects) {
      return object_behavior<actor_t<Interface>>(handler<Pointers>(Methods{})..., continuation<Continuations>()...);
    } else {
      return {handler<Pointers>(Methods{})...};
    }
  }

  template <auto Pointer, literal Name, class Result, class... Arguments>
  auto handler(method<Name, Result, Arguments...>) {
    using typed = typename response<Result>::typed;
    using returned = returned_by<Pointer>;
    constexpr bool answers_later = has_object<Pointer> && std::is_void_v<returned>;
    constexpr bool fits = std::is_same_v<method_t<Name, decltype(Pointer)>,
                                         method<Name, std::conditional_t<answers_later, void, Result>, Arguments...>>;
    static_assert(fits, "this method has other parameters or another result than in the interface");
    if constexpr (!fits) {
      return [](atom<Name>, element_t<Arguments>&...) { return typed{caf::error{}}; };
    } else if constexpr (has_object<Pointer>) {
      return object_handler<Pointer, Name>(
          static_cast<typename function_parts<decltype(Pointer)>::after_object*>(nullptr));
    } else {
      return [this](atom<Name>, element_t<Arguments>&... xs) { return as<typed>(run<Pointer>(from_element(xs)...)); };
    }
  }

  template <auto Pointer>
  auto continuation() {
    using parameters = typename function_parts<decltype(Pointer)>::after_object;
    return object_handler<Pointer, method_name_v<Pointer>>(static_cast<parameters*>(nullptr));
  }

  /// The outcomes that a continuation takes are no part of a message.
  template <class T>
  struct parameter : std::type_identity<element_t<T>> {};
  template <class T>
  struct parameter<expected<T>> : std::type_identity<expected<T>> {};
  template <class T>
  struct parameter<std::vector<expected<T>>> : std::type_identity<std::vector<expected<T>>> {};

  template <auto Pointer, literal Name, class... Ts>
  auto object_handler(std::tuple<Ts...>*) {
    using state = typename function_parts<decltype(Pointer)>::state;
    using returned = returned_by<Pointer>;
    return [this](object<state>& o, atom<Name>, typename parameter<Ts>::type... xs) {
      const auto call = [&] { return internal::invoke<Pointer>(*object_, o, from_element(xs)...); };
      if constexpr (std::is_void_v<returned> || is_promise<returned>)
        static_cast<void>(call());
      else
        return as<typename response<typename result_of<returned>::type>::typed>(response_from(call));
    };
  }

  /// Returns none if the answer comes later.
  template <auto Pointer, class... Ts>
  std::optional<caf::message> run(Ts&&... xs) {
    if constexpr (is_task<returned_by<Pointer>>) {
      return tasks_->serve(run_method<Pointer>(*object_, std::move(xs)...));
    } else if constexpr (is_deferred<returned_by<Pointer>>) {
      const auto later = internal::invoke<Pointer>(*object_, std::move(xs)...);
      const auto limited = later.within(time_left()); // a caller that has given up must not stay in the backlog
      limited.then([answer = tasks_->answer_later()](const auto& x) mutable { answer(response_of(x)); });
      return std::nullopt;
    } else {
      return response_from([&] { return internal::invoke<Pointer>(*object_, std::move(xs)...); });
    }
  }

  template <class Typed>
  static Typed as(std::optional<caf::message> response) {
    Typed result = delegated_as(static_cast<Typed*>(nullptr));
    if (response && response->match_elements<caf::error>())
      result.get_data() = response->get_as<caf::error>(0);
    else if (response)
      result.get_data() = *std::move(response);
    return result;
  }

  template <class... Ts>
  static caf::delegated<Ts...> delegated_as(caf::result<Ts...>*) {
    return {};
  }

  std::shared_ptr<task_set> tasks_;
  std::optional<Class> object_;
};

template <class Interface, class Class, class... Args>
inline constexpr bool is_durable_class =
    takes_durable_context<Class, Args...> || implementation<Interface, Class>::has_objects;

template <class Interface, class State, class... Args>
struct state_of : std::type_identity<State> {};
template <class_interface Interface, class Class, class... Args>
struct state_of<Interface, Class, Args...>
    : std::type_identity<class_state<
          Interface, Class,
          std::conditional_t<is_durable_class<Interface, Class, Args...>, durable_context, engine_context>>> {};

/// The state of the typed actor for an engine that is spawned with these arguments.
template <class Interface, class State, class... Args>
using state_t = typename state_of<Interface, State, Args...>::type;

// These two are false for the mistakes that the deleted forms of `spawn_engine` name.

template <class Interface, class State, class... Args>
concept can_construct = !class_interface<Interface> || constructible_with<State, Args...>;

template <class Interface, class State, class... Args>
concept keeps_turns_whole = !class_interface<Interface> || !implementation<Interface, State>::has_coroutines ||
                            !is_durable_class<Interface, State, Args...>;

template <class Interface, class State, class... Args>
concept can_spawn = can_construct<Interface, State, Args...> && keeps_turns_whole<Interface, State, Args...>;

/// What a node knows about an engine with this state.
template <class Interface, class State>
[[gnu::visibility("hidden")]] engine_interface interface_served() {
  auto interface = interface_of<Interface>();
  if constexpr (class_interface<Interface>) interface.handlers = State::handlers();
  return interface;
}

} // namespace internal
} // namespace hanse
