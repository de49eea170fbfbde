// The names of types and methods, as they travel between nodes. GCC and Clang give the same names.
#pragma once

#include "hanse/actors/caf_private/late_type_ids.hpp"
#include "hanse/actors/engine/interface.hpp"

#include <algorithm>
#include <string>
#include <string_view>

// GCC leaves the namespace of these functions out of the names that they return, so it must contain no types.
namespace hanse_spelling {

template <class T>
constexpr const char* of_type() {
  return __PRETTY_FUNCTION__;
}

template <auto Value>
constexpr const char* of_value() {
  return __PRETTY_FUNCTION__;
}

} // namespace hanse_spelling

namespace hanse::internal {

/// A text as the argument of a template.
template <std::size_t Size>
struct literal {
  constexpr literal(const char (&text)[Size + 1]) { std::copy_n(text, Size, chars); } // NOLINT: implicit
  constexpr explicit literal(std::string_view text) { std::copy_n(text.data(), Size, chars); }
  constexpr std::string_view view() const { return {chars, Size}; }

  char chars[Size + 1]{};
};
template <std::size_t Size>
literal(const char (&)[Size]) -> literal<Size - 1>;

/// Returns X from "… [T = X]".
constexpr std::string_view template_argument_in(std::string_view function) {
  const auto begin = function.find("= ") + 2;
  return function.substr(begin, function.size() - begin - 1);
}

/// A method or a field drops a final underscore, so that `delete_` can stand for a name that C++ reserves.
constexpr std::string_view without_suffix(std::string_view name) {
  return name.ends_with('_') ? name.substr(0, name.size() - 1) : name;
}

/// The compiler's spelling of T, without the namespaces in which compilers and libraries differ.
template <class T>
constexpr std::string spelling_of() {
  std::string name{template_argument_in(hanse_spelling::of_type<T>())};
  for (const std::string_view noise : {"{anonymous}::", "(anonymous namespace)::", "__cxx11::", "_V2::", "__1::"})
    for (auto at = name.find(noise); at != name.npos; at = name.find(noise)) name.erase(at, noise.size());
  return name;
}

/// Whether T is an instance of a template, such as a container. One source file may have such a type in a block of ids
/// while another lacks that block, so classes ignore the id.
template <class T>
inline constexpr bool is_shared_type = false;
template <template <class...> class Template, class... Ts>
inline constexpr bool is_shared_type<Template<Ts...>> = true;
template <class T, std::size_t Size>
inline constexpr bool is_shared_type<std::array<T, Size>> = true;

template <class T, class... Ts>
concept one_of = (std::is_same_v<T, Ts> || ...);

template <class T>
constexpr bool uses_own_id() {
  if constexpr (!is_shared_type<T> || has_late_name<T> || is_typed_actor_v<T> ||
                one_of<T, std::string, std::u16string, std::u32string, caf::timespan, caf::timestamp>)
    return has_type_id<T>;
  else
    return false;
}

template <class T>
constexpr std::string name_of();

/// The name of a type that no block names. Compilers spell the arguments of templates differently, so this names them.
template <class T>
struct derived_name {
  static constexpr std::string text() { return spelling_of<T>(); }
};

template <template <class...> class Template, class... Ts>
struct derived_name<Template<Ts...>> {
  static constexpr std::string text() {
    const auto whole = spelling_of<Template<Ts...>>();
    std::string arguments;
    for (const std::string& argument : std::array<std::string, sizeof...(Ts)>{name_of<std::remove_const_t<Ts>>()...}) {
      const auto is_a = [&](std::string_view helper) { return argument.starts_with(helper); };
      if (is_a("std::allocator<") || is_a("std::less<") || is_a("std::hash<") || is_a("std::equal_to<")) continue;
      arguments += (arguments.empty() ? "" : ", ") + argument;
    }
    return whole.substr(0, whole.find('<')) + '<' + arguments + '>';
  }
};

template <class T, std::size_t Size>
struct derived_name<std::array<T, Size>> {
  static constexpr std::string text() {
    const auto whole = spelling_of<std::array<T, Size>>();
    return "std::array<" + name_of<T>() + whole.substr(whole.rfind(','));
  }
};

/// In CAF 1.x, the two are one type.
template <>
struct derived_name<std::vector<std::byte>> {
  static constexpr std::string text() { return "caf::byte_buffer"; }
};

template <class T>
constexpr std::string name_of() {
  if constexpr (uses_own_id<T>()) {
    const auto name = caf::type_name<id_type_t<T>>::value;
    return {name.data(), name.size()};
  } else {
    return derived_name<T>::text();
  }
}

/// Is "reserve" for `&stock::reserve`.
template <auto Method>
inline constexpr auto method_name_v = [] {
  constexpr auto qualified = template_argument_in(hanse_spelling::of_value<Method>());
  constexpr auto name = qualified.substr(qualified.rfind(':') + 1);
  return literal<name.size()>{name};
}();

} // namespace hanse::internal
