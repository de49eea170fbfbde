// Type ids without a block. Such a type takes a free place in CAF's table before `main` runs, or while its plug-in is
// loaded. Only names travel between nodes, so two processes need not agree on the ids.
#pragma once

#include <caf/detail/make_meta_object.hpp>
#include <caf/type_id.hpp>
#include <caf/type_id_list.hpp>

#include <array>
#include <variant>

namespace hanse::internal {

/// Specialisations give a type a late id. They have `static constexpr std::string text()`, which returns its name.
template <class T>
struct late_name;

template <class T>
concept has_late_name = requires { late_name<T>::text(); };

/// False also for a type with a late name that the program has put into a block.
template <class T>
concept has_late_id = has_late_name<T> && requires { typename caf::type_id<T>::is_late; };

/// CAF knows each integer type by its size.
template <class T>
using id_type_t = caf::detail::squash_if_int_t<T>;

/// Unlike caf::has_type_id_v, asking this does not hide a later block from CAF.
template <class T, class = void>
inline constexpr bool has_type_id = false;
template <class T>
inline constexpr bool has_type_id<T, std::void_t<decltype(caf::type_id<id_type_t<T>>::value)>> = true;

/// Returns the id of a type, and gives it one if it has none. Types share an id only if the linker has given them the
/// same functions, so a name says nothing.
caf::type_id_t take_type_id(const caf::detail::meta_object& type);

// GCC merges the static variables of all plug-ins by their names, even if their types differ. So these are hidden.

template <class T>
struct [[gnu::visibility("hidden")]] late_id {
  static constexpr auto name = [] {
    std::array<char, late_name<T>::text().size()> chars{};
    late_name<T>::text().copy(chars.data(), chars.size());
    return chars;
  }();

  static caf::type_id_t take() {
    static const auto id = take_type_id(caf::detail::make_meta_object<T>({name.data(), name.size()}));
    return id;
  }
  static inline const auto taken_at_start = take(); // later, other threads read CAF's table without a lock

  operator caf::type_id_t() const { // NOLINT: it stands for a number
    static_cast<void>(taken_at_start);
    return take();
  }
};

template <class... Ts>
struct [[gnu::visibility("hidden")]] late_id_list {
  operator const caf::type_id_t*() const { // NOLINT: it stands for an array
    static const caf::type_id_t ids[]{static_cast<caf::type_id_t>(sizeof...(Ts)), caf::type_id_v<Ts>...};
    return ids;
  }
};

} // namespace hanse::internal

template <hanse::internal::has_late_name T>
struct caf::type_id<T> {
  using is_late = void;
  static constexpr hanse::internal::late_id<T> value{};
};

template <hanse::internal::has_late_name T>
struct caf::type_name<T> {
  static constexpr decltype(type_name<void>::value) value{hanse::internal::late_id<T>::name.data(),
                                                          hanse::internal::late_id<T>::name.size()};
};

// CAF needs an id as a constant in only these three places.
namespace caf {

template <hanse::internal::has_late_id T>
constexpr hanse::internal::late_id<T> type_id_v<T>{};

template <class... Ts>
  requires(hanse::internal::has_late_id<Ts> || ...)
struct make_type_id_list_helper<Ts...> {
  static constexpr hanse::internal::late_id_list<Ts...> data{};
};

template <class... Ts>
  requires(hanse::internal::has_late_id<Ts> || ...)
struct variant_inspector_traits<std::variant<Ts...>> {
  using value_type = std::variant<Ts...>;
  [[gnu::visibility("hidden")]] static inline const type_id_t allowed_types[] = {type_id_v<Ts>...};

  static auto type_index(const value_type& x) { return x.index(); }
  static auto visit(auto&& f, auto&& x) { return std::visit(f, x); }
  static void assign(value_type& x, auto&& value) { x = std::forward<decltype(value)>(value); }
  static bool load(type_id_t type, auto continuation) {
    const auto load_into = [&](auto fresh) {
      continuation(fresh);
      return true;
    };
    return ((type == type_id_v<Ts> && load_into(Ts{})) || ...);
  }
};

} // namespace caf
