// The typed actor of a class. Each method is a message that begins with an atom of the method's name, so a class has
// the same protocol as a typed actor that was written by hand. docs/guide/engines.md explains it.
#pragma once

#include "hanse/actors/classes/fields.hpp"

namespace hanse {

template <class T>
class task;
template <class T>
class reply;
template <class T>
class deferred;
template <class State>
class object;
template <class... Results>
class promise;
template <class Interface>
class remote;

/// The CAF atom of the methods with this name. It travels like `reserve_atom`.
template <internal::literal Name>
struct atom {};
template <internal::literal Name>
inline constexpr atom<Name> atom_v{};

/// Gives a container, or another type without a type id, an id in a CAF message. It travels as the value alone. An id
/// for the container itself would clash with that of a block which another source file has.
template <class T>
struct boxed {
  T value;

  template <class Inspector>
  friend bool inspect(Inspector& f, boxed& x) {
    if constexpr (internal::can_send<T>) return f.apply(x.value);
    return false; // the list of methods has reported it
  }
};

namespace internal {

template <literal Name>
struct late_name<atom<Name>> {
  static constexpr std::string text() { return std::string{without_suffix(Name.view())}.append("_atom"); }
};
template <class T>
struct late_name<boxed<T>> {
  static constexpr std::string text() { return name_of<T>(); }
};

/// A class with methods, as opposed to a caf::typed_actor.
template <class T>
concept class_interface =
    !is_typed_actor_v<T> && !std::is_same_v<T, caf::actor> && !std::is_same_v<T, caf::strong_actor_ptr>;

template <class Interface>
inline constexpr bool can_send<remote<Interface>> = true; // also while its class is incomplete

// --- values in messages ---

/// The type in a message for a value of the type T.
template <class T>
using element_t = std::conditional_t<uses_own_id<T>(), id_type_t<T>, boxed<T>>;

/// The same for code that typed actors share, whose types keep the ids of their blocks.
template <class T>
using named_t = std::conditional_t<has_type_id<T>, T, boxed<T>>;

template <class T>
element_t<T> to_element(T x) {
  if constexpr (uses_own_id<T>())
    return x;
  else
    return {std::move(x)};
}

template <class T>
T&& from_element(T& x) {
  return std::move(x);
}
template <class T>
T&& from_element(boxed<T>& x) {
  return std::move(x.value);
}

/// The type that a caller passes for a parameter.
template <class Parameter>
using argument_t = std::conditional_t<std::is_same_v<std::remove_cvref_t<Parameter>, std::string_view>, std::string,
                                      std::remove_cvref_t<Parameter>>;

// --- results ---

/// What a caller gets from a method that returns a T.
template <class T>
struct result_of : std::type_identity<T> {};
template <>
struct result_of<unit> : std::type_identity<void> {};
template <class T>
struct result_of<expected<T>> : result_of<T> {};
template <class T>
struct result_of<reply<T>> : result_of<T> {};
template <class T>
struct result_of<task<T>> : result_of<T> {};
template <class T>
struct result_of<deferred<T>> : result_of<T> {};
template <class... Ts>
struct result_of<promise<Ts...>> : std::type_identity<std::tuple<Ts...>> {};
template <class T>
struct result_of<promise<T>> : std::type_identity<T> {};
template <>
struct result_of<promise<>> : std::type_identity<void> {};

template <class T>
using value_t = std::conditional_t<std::is_void_v<T>, unit, T>;

/// Converts a result to and from a response. A tuple stands for several results.
template <class T>
struct response {
  using typed = caf::result<element_t<T>>;
  static caf::message pack(T x) { return caf::make_message(to_element(std::move(x))); }
  static bool fits(const caf::message& m) { return m.match_elements<element_t<T>>(); }
  static T unpack(caf::message& m) { return from_element(m.get_mutable_as<element_t<T>>(0)); }
};

template <>
struct response<void> {
  using typed = caf::result<void>;
  static caf::message pack(unit) { return {}; }
  static bool fits(const caf::message&) { return true; }
  static unit unpack(caf::message&) { return {}; }
};

template <class... Ts>
struct response<std::tuple<Ts...>> {
  using typed = caf::result<element_t<Ts>...>;
  static caf::message pack(std::tuple<Ts...> xs) {
    return std::apply([](Ts&... x) { return caf::make_message(to_element(std::move(x))...); }, xs);
  }
  static bool fits(const caf::message& m) { return m.match_elements<element_t<Ts>...>(); }
  static std::tuple<Ts...> unpack(caf::message& m) {
    return [&]<std::size_t... Places>(std::index_sequence<Places...>) {
      return std::tuple<Ts...>{from_element(m.get_mutable_as<element_t<Ts>>(Places))...};
    }(std::index_sequence_for<Ts...>{});
  }
};

caf::message response_of_error(const error& why);

/// Returns the response for what a method has returned.
template <class Returned>
caf::message response_of(Returned x) {
  using result = typename result_of<Returned>::type;
  if constexpr (std::is_same_v<Returned, value_t<result>>)
    return response<result>::pack(std::move(x));
  else
    return x ? response<result>::pack(*std::move(x)) : response_of_error(x.error());
}

// --- methods ---

/// A method as its callers see it.
template <literal Name, class Result, class... Arguments>
struct method {
  using name = atom<Name>;
  using result = Result;
  using signature = typename response<Result>::typed(atom<Name>, element_t<Arguments>...);
  static constexpr bool can_travel = (can_send<Arguments> && ... && can_send<value_t<Result>>);

  static caf::message message(Arguments... xs) { return caf::make_message(name{}, to_element(std::move(xs))...); }
};

/// The parts of the type of a method.
template <class Pointer>
struct function_parts;

template <class Returned, class... Parameters, bool Noexcept>
struct function_parts<Returned (*)(Parameters...) noexcept(Noexcept)> {
  using returned = std::remove_cvref_t<Returned>;
  using state = void; ///< of its durable object
  template <literal Name>
  using as_method = method<Name, typename result_of<returned>::type, argument_t<Parameters>...>;
};

/// The caller of a durable object passes its key.
template <class Returned, class State, class... Parameters, bool Noexcept>
struct function_parts<Returned (*)(object<State>&, Parameters...) noexcept(Noexcept)>
    : function_parts<Returned (*)(std::string, Parameters...)> {
  using state = State;
  using after_object = std::tuple<argument_t<Parameters>...>;
};

template <class Returned, class Class, class... Parameters, bool Noexcept>
struct function_parts<Returned (Class::*)(Parameters...) noexcept(Noexcept)>
    : function_parts<Returned (*)(Parameters...)> {
  using owner = Class;
};

template <class Returned, class Class, class... Parameters, bool Noexcept>
struct function_parts<Returned (Class::*)(Parameters...) const noexcept(Noexcept)>
    : function_parts<Returned (Class::*)(Parameters...)> {};

template <literal Name, class Pointer>
using method_t = typename function_parts<Pointer>::template as_method<Name>;

/// The method `&stock::reserve`, and its class.
template <auto Method>
using method_at = method_t<method_name_v<Method>, decltype(Method)>;
template <auto Method>
using owner_of = typename function_parts<decltype(Method)>::owner;

template <auto Method>
concept is_not_static = std::is_member_function_pointer_v<decltype(Method)>; // a static one names no class

template <auto Method, class... Ts>
concept takes_arguments = is_not_static<Method> && std::is_invocable_v<decltype(&method_at<Method>::message), Ts...>;

/// The member of a handle for one method; remote.hpp defines it.
template <class Method>
struct stub;

template <auto... Pointers>
struct pointer_list {};

template <class... Stubs>
struct method_list;
template <class... Methods>
struct method_list<stub<Methods>...> {
  using actor = caf::typed_actor<typename Methods::signature...>;
  static constexpr bool can_travel() { return (Methods::can_travel && ...); }
};

template <class Interface, class Class>
concept has_listed_methods = requires { Interface::hanse_pointers(static_cast<Class*>(nullptr)); };

/// Has the `stubs` of an interface, their `list`, the `pointers<Class>()` to the methods of a class that implements it,
/// and the names of the `parameters` of each method. reflection.hpp has a specialisation. This form stands in for a
/// list that is missing or wrong, so that the mistake gives only one error.
template <class Interface>
struct methods_of {
  using none = stub<method<"none", std::conditional_t<true, void, Interface>>>;
  using list = method_list<none>;
  struct stubs {
    none hanse_none;
  };
  template <class Class>
  static pointer_list<> pointers();
  static constexpr std::string_view parameters(std::size_t) { return {}; }
  template <class Class>
  static void name_missing_method() {}

  static void check() {
    if constexpr (requires { typename Interface::template hanse_methods<Interface>; } &&
                  !has_listed_methods<Interface, Interface>)
      static_cast<void>(sizeof(typename Interface::template hanse_named<Interface>));
    else
      static_assert(false, "this class does not list its methods: write HANSE_METHODS(…) in its public part, below "
                           "them and above any member that is a handle to this class");
  }
};

template <class Interface>
  requires has_listed_methods<Interface, Interface>
struct methods_of<Interface> {
  using stubs = typename Interface::template hanse_methods<Interface>;
  using list = typename stubs::hanse_list;
  template <class Class>
  static auto pointers() {
    if constexpr (has_listed_methods<Interface, Class>) {
      return decltype(Interface::hanse_pointers(static_cast<Class*>(nullptr))){};
    } else {
      return pointer_list<>{};
    }
  }
  static constexpr std::string_view parameters(std::size_t) { return {}; }
  static void check() { stubs::hanse_check(); }
  template <class Class>
  static void name_missing_method() {
    static_cast<void>(sizeof(typename Interface::template hanse_named<Class>));
  }
};

template <class Interface, class Class>
using pointers_t = decltype(methods_of<Interface>::template pointers<Class>());

/// Has the pointers to the continuations of a class, as its `type`. reflection.hpp has a specialisation.
template <class Class>
struct continuations_of : std::type_identity<pointer_list<>> {};
template <class Class>
  requires requires { typename Class::template hanse_continuations<Class>; }
struct continuations_of<Class> : Class::template hanse_continuations<Class> {};

/// Has the pointers to the methods that a class lists in HANSE_EVENTS, as its `type`.
template <class Class>
struct events_of : std::type_identity<pointer_list<>> {};
template <class Class>
  requires requires { typename Class::template hanse_events<Class>; }
struct events_of<Class> : Class::template hanse_events<Class> {};

template <auto Method, class List>
inline constexpr bool is_among = false;
template <auto Method, auto... Listed>
inline constexpr bool is_among<Method, pointer_list<Listed...>> =
    (std::same_as<pointer_list<Method>, pointer_list<Listed>> || ...);

template <class Class, auto Method>
inline constexpr bool is_event_method = is_among<Method, typename events_of<Class>::type>;

template <class Class, class List>
inline constexpr bool are_event_methods = false;
template <class Class, auto... Methods>
inline constexpr bool are_event_methods<Class, pointer_list<Methods...>> = (is_event_method<Class, Methods> && ...);

/// These return the lists of HANSE_FOR_SIBLINGS and HANSE_FOR_MEMBERS.
template <class Class>
constexpr std::string_view handlers_for_siblings() {
  if constexpr (requires { Class::hanse_for_siblings; }) return Class::hanse_for_siblings;
  return {};
}
template <class Class>
constexpr std::string_view handlers_for_members() {
  if constexpr (requires { Class::hanse_for_members; }) return Class::hanse_for_members;
  return {};
}

template <class Interface>
struct actor_of : std::type_identity<Interface> {};
template <class_interface Interface>
struct actor_of<Interface> : std::type_identity<typename methods_of<Interface>::list::actor> {};

} // namespace internal

/// The caf::typed_actor of an interface.
template <class Interface>
using actor_t = typename internal::actor_of<Interface>::type;

template <internal::class_interface Interface>
[[gnu::visibility("hidden")]] std::span<const handler_types> handlers_of() {
  internal::methods_of<Interface>::check();
  static const auto handlers = [] {
    auto all = internal::types_of(typename actor_t<Interface>::signatures{});
    for (std::size_t i = 0; i < all.size(); ++i) all[i].parameters = internal::methods_of<Interface>::parameters(i);
    return all;
  }();
  return handlers;
}

template <internal::class_interface Interface>
[[gnu::visibility("hidden")]] engine_interface interface_of() {
  constexpr bool has_protocol = requires { requires internal::is_protocol_text(Interface::protocol); };
  static_assert(has_protocol, "this class needs a public protocol, such as `static constexpr auto protocol = "
                              "\"my-protocol/1.0\";`, with lower-case letters, digits, . _ -, and a version");
  if constexpr (has_protocol) {
    constexpr std::string_view protocol = Interface::protocol;
    return {protocol, handlers_of<Interface>(), {}};
  }
  return {};
}

} // namespace hanse

// HANSE_EACH_(f, a, b) is f(a) f(b), for up to 85 names.
#define HANSE_EACH_(f, ...) HANSE_SCAN_(HANSE_SCAN_(HANSE_SCAN_(HANSE_SCAN_(HANSE_NEXT_(f, __VA_ARGS__)))))
#define HANSE_SCAN_(...) HANSE_SCAN4_(HANSE_SCAN4_(HANSE_SCAN4_(HANSE_SCAN4_(__VA_ARGS__))))
#define HANSE_SCAN4_(...) HANSE_SCAN1_(HANSE_SCAN1_(HANSE_SCAN1_(HANSE_SCAN1_(__VA_ARGS__))))
#define HANSE_SCAN1_(...) __VA_ARGS__
#define HANSE_NEXT_(f, name, ...) f(name, __VA_ARGS__) __VA_OPT__(HANSE_AGAIN_ HANSE_PARENTHESES_(f, __VA_ARGS__))
#define HANSE_AGAIN_() HANSE_NEXT_
#define HANSE_PARENTHESES_ ()

#define HANSE_STUB_(name, ...)                                                                                         \
  hanse::internal::stub<hanse::internal::method_t<#name, decltype(&HanseClass::name)>> name;
#define HANSE_STUB_TYPE_(name, ...) decltype(name) __VA_OPT__(, )
#define HANSE_POINTER_(name, ...) &HanseClass::name __VA_OPT__(, )
#define HANSE_POINTERS_(...) hanse::internal::pointer_list<HANSE_EACH_(HANSE_POINTER_, __VA_ARGS__)>

/// Unlike `hanse_pointers`, this makes a missing method an error, at the line of the list.
#define HANSE_NAMED_(list, ...)                                                                                        \
  template <class HanseClass>                                                                                          \
  struct list {                                                                                                        \
    using type = HANSE_POINTERS_(__VA_ARGS__);                                                                         \
  };

/// Lists the methods that other engines may call, in the public part of a class and below those methods:
///   HANSE_METHODS(reserve, level)
#define HANSE_METHODS(...)                                                                                             \
  template <class HanseClass>                                                                                          \
  struct hanse_methods {                                                                                               \
    HANSE_EACH_(HANSE_STUB_, __VA_ARGS__)                                                                              \
    using hanse_list = hanse::internal::method_list<HANSE_EACH_(HANSE_STUB_TYPE_, __VA_ARGS__)>;                       \
    static void hanse_check() {                                                                                        \
      static_assert(hanse_list::can_travel(), "an argument or a result of one of these methods cannot be sent: give "  \
                                              "its type HANSE_FIELDS or HANSE_ENUM, or replace it");                   \
    }                                                                                                                  \
  };                                                                                                                   \
  template <class HanseClass>                                                                                          \
  static HANSE_POINTERS_(__VA_ARGS__) hanse_pointers(HanseClass*);                                                     \
  HANSE_NAMED_(hanse_named, __VA_ARGS__)

/// Lists the methods that only the timers and the durable calls of a class's own objects reach. They may be private.
#define HANSE_CONTINUATIONS(...) HANSE_NAMED_(hanse_continuations, __VA_ARGS__)

/// Lists those of a class's methods that take the events of topics. No other engine can call them.
#define HANSE_EVENTS(...) HANSE_NAMED_(hanse_events, __VA_ARGS__)

/// Lists the methods that only the engine's own node and its other engines may call.
#define HANSE_FOR_SIBLINGS(...) static constexpr std::string_view hanse_for_siblings = #__VA_ARGS__;

/// Lists the methods that only these and the engine's committee may call; see engine_context::admit.
#define HANSE_FOR_MEMBERS(...) static constexpr std::string_view hanse_for_members = #__VA_ARGS__;

#ifdef HANSE_REFLECTION
#include "hanse/actors/classes/reflection.hpp"
#endif
