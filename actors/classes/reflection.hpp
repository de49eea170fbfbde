// Finds fields, enumerators and methods by the reflection of C++26, for a class that does not list them. The CMake
// target hanse::reflection switches it on. Clang cannot parse this file, so keep all else out of it.
#pragma once

#ifdef HANSE_REFLECTION
#include "hanse/actors/classes/methods.hpp"

#include <meta>
#include <ranges>

// clang-format off
namespace hanse::internal {

namespace meta = std::meta;

consteval std::vector<meta::info> data_members_of(meta::info type) {
  return nonstatic_data_members_of(type, meta::access_context::unchecked());
}

/// Whether a type is the program's own, and is an enum or a struct of public fields that can be copied.
consteval bool is_plain(meta::info type) {
  if (is_const_type(type) || (!is_class_type(type) && !is_enum_type(type)) || !is_complete_type(type)) return false;
  auto outermost = has_template_arguments(type) ? template_of(type) : type;
  if (!has_identifier(outermost)) return false;
  while (parent_of(outermost) != ^^::) outermost = parent_of(outermost);
  if (outermost == ^^std || outermost == ^^caf || outermost == ^^hanse) return false;
  return is_enum_type(type) || (is_aggregate_type(type) && is_copy_constructible_type(type) &&
                                bases_of(type, meta::access_context::unchecked()).empty());
}

template <class T>
  requires(is_plain(meta::dealias(^^T)))
inline constexpr bool is_reflected<T> = true;

/// Returns the names as in "product, count".
consteval std::string_view names_in(const std::vector<meta::info>& entities) {
  std::string names;
  for (const auto x : entities) names += (names.empty() ? "" : ", ") + std::string{identifier_of(x)};
  return std::define_static_string(names);
}

/// Returns `pattern<first…, entities…>`.
consteval meta::info with_each(meta::info pattern, std::vector<meta::info> first, std::vector<meta::info> entities) {
  for (const auto x : entities) first.push_back(meta::reflect_constant(x));
  return substitute(pattern, first);
}

// --- structs and enums ---

template <meta::info Field>
constexpr bool check_field() {
  static_assert(can_send<typename[:type_of(Field):]>,
                "the field " + std::string{display_string_of(Field)} + " cannot be sent, because its type " +
                    std::string{display_string_of(type_of(Field))} + " is no plain struct and has no inspect()");
  return true;
}

template <class T, meta::info... Fields>
struct reflected_fields {
  static_assert((check_field<Fields>() && ...));
  static auto tie([[maybe_unused]] T& x) { return std::tie(x.[:Fields:]...); }
  static constexpr std::string_view name(std::size_t place) { return name_at(names_in({Fields...}), place); }
};

template <class T>
  requires(is_reflected<T> && !lists_required_fields<T>)
struct fields_of<T> : [:with_each(^^reflected_fields, {^^T}, data_members_of(^^T)):] {};

template <class T, meta::info... Values>
struct reflected_enumerators {
  static constexpr auto get() { return enumerators<T, sizeof...(Values)>{names_in({Values...}), {[:Values:]...}}; }
};

template <class T>
  requires(is_reflected<T> && !lists_enumerators<T>)
struct enumerators_of<T> : [:with_each(^^reflected_enumerators, {^^T}, meta::enumerators_of(^^T)):] {};

// --- methods ---

consteval bool is_instance_of(meta::info type, meta::info pattern) {
  type = dealias(remove_cvref(type));
  return has_template_arguments(type) && template_of(type) == pattern;
}

consteval bool takes_object(meta::info function) {
  return !parameters_of(function).empty() && is_instance_of(type_of(parameters_of(function).front()), ^^object);
}

consteval std::vector<meta::info> named_methods_of(meta::info type) {
  if (!is_complete_type(type))
    throw meta::exception{"a class cannot have a member that is a handle to that class; keep such handles in a "
                          "std::vector or a std::map, or declare the interface as a struct of its own",
                          type};
  auto all = members_of(type, meta::access_context::unchecked());
  std::erase_if(all, [](meta::info x) { return !is_function(x) || !has_identifier(x); });
  return all;
}

consteval std::vector<meta::info> public_methods_of(meta::info type) {
  auto all = named_methods_of(type);
  std::erase_if(all, [](meta::info x) { return !is_public(x) || is_static_member(x); });
  for (const auto x : all)
    if (std::ranges::count(all, identifier_of(x), meta::identifier_of) > 1)
      throw meta::exception{std::string{identifier_of(x)} + " is overloaded; give each method its own name", x};
  return all;
}

/// Returns the type itself if it has no such method.
consteval meta::info method_called(meta::info type, std::string_view name) {
  for (const auto x : named_methods_of(type))
    if (is_public(x) && identifier_of(x) == name) return x;
  return type;
}

/// Returns an empty text unless all parameters have names.
consteval std::string_view parameter_names_of(meta::info function) {
  auto all = parameters_of(function);
  const bool has_key = takes_object(function);
  if (has_key) all.erase(all.begin());
  if (!std::ranges::all_of(all, meta::has_identifier)) return {};
  return std::define_static_string(std::string{has_key ? all.empty() ? "key" : "key, " : ""}.append(names_in(all)));
}

template <meta::info Function>
using reflected_stub =
    stub<method_t<literal<identifier_of(Function).size()>{identifier_of(Function)}, decltype(&[:Function:])>>;

template <meta::info Function>
void check_method() {
  static_assert(method_list<reflected_stub<Function>>::can_travel(),
                "an argument or a result of " + std::string{display_string_of(Function)} +
                    " cannot be sent; make the method private if other engines need not call it");
}

template <meta::info Function, class Class>
void check_is_implemented() {
  static_assert(is_function(method_called(^^Class, identifier_of(Function))),
                std::string{display_string_of(^^Class)} + " has no public method " +
                    std::string{identifier_of(Function)});
}

template <meta::info... Functions>
struct reflected_methods {
  struct stubs;
  consteval {
    define_aggregate(^^stubs,
                     {data_member_spec(dealias(^^reflected_stub<Functions>), {.name = identifier_of(Functions)})...});
  }
  using list = method_list<reflected_stub<Functions>...>;

  template <class Class>
  static auto pointers() {
    if constexpr ((is_function(method_called(^^Class, identifier_of(Functions))) && ...))
      return pointer_list<&[:method_called(^^Class, identifier_of(Functions)):]...>{};
    else
      return pointer_list<>{};
  }
  static void check() { (check_method<Functions>(), ...); }
  template <class Class>
  static void name_missing_method() {
    (check_is_implemented<Functions, Class>(), ...);
  }
  static constexpr std::string_view parameters(std::size_t place) {
    constexpr std::array names{parameter_names_of(Functions)...};
    return names[place];
  }
};

template <class Interface>
  requires(!requires { typename Interface::template hanse_methods<Interface>; })
struct methods_of<Interface> : [:with_each(^^reflected_methods, {}, public_methods_of(^^Interface)):] {};

template <class Parameter>
inline constexpr bool can_store = can_send<Parameter>;
template <class T>
inline constexpr bool can_store<expected<T>> = true;
template <class T>
inline constexpr bool can_store<std::vector<expected<T>>> = true;

/// A private method that takes an object is a continuation, unless its other arguments could not be stored.
consteval std::vector<meta::info> continuations_in(meta::info type) {
  auto all = named_methods_of(type);
  const auto is_stored = [](meta::info parameter) {
    return extract<bool>(substitute(^^can_store, {remove_cvref(type_of(parameter))}));
  };
  std::erase_if(all, [&](meta::info x) {
    return is_public(x) || !takes_object(x) || !std::ranges::all_of(parameters_of(x) | std::views::drop(1), is_stored);
  });
  return all;
}

template <meta::info... Functions>
struct reflected_continuations : std::type_identity<pointer_list<&[:Functions:]...>> {};

template <class Class>
  requires(!requires { typename Class::template hanse_continuations<Class>; })
struct continuations_of<Class> : [:with_each(^^reflected_continuations, {}, continuations_in(^^Class)):] {};

} // namespace hanse::internal
// clang-format on
#endif
