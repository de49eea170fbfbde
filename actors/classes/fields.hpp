// Structs and enums that can be sent, stored and signed, without a type id or an `inspect`. docs/guide/engines.md
// explains them.
#pragma once

#include "hanse/actors/classes/names.hpp"

namespace hanse::internal {

template <class T>
concept lists_required_fields = requires { T::hanse_fields_names(); };
template <class T>
concept lists_optional_fields = requires { T::hanse_optional_fields_names(); };

template <class T>
constexpr bool is_optional_field(std::string_view name) {
  if constexpr (lists_optional_fields<T>)
    for (std::size_t i = 0; !name_at(T::hanse_optional_fields_names(), i).empty(); ++i)
      if (name_at(T::hanse_optional_fields_names(), i) == name) return true;
  return false;
}

/// Specialisations have `tie(T&)` and `name(place)`. reflection.hpp has another one.
template <class T>
struct fields_of;

/// Converts to any type, to count the members of an aggregate.
struct any_member {
  template <class T>
  operator T() const&; // NOLINT: implicit
};

template <class T, std::size_t... Places>
constexpr bool has_members(std::index_sequence<Places...>) {
  return std::is_aggregate_v<T> && std::is_constructible_v<T, decltype(void(Places), any_member{})...>;
}

template <class T, std::size_t Listed>
constexpr void check_is_complete() {
  static_assert(!has_members<T>(std::make_index_sequence<Listed + 1>{}),
                "this struct has a member that its HANSE_FIELDS lacks, and which would be lost; add it to that line");
}

/// Whether reflection finds the fields of T.
template <class T>
inline constexpr bool is_reflected = false;

template <class T>
  requires lists_required_fields<T> || (lists_optional_fields<T> && !is_reflected<T>)
struct fields_of<T> {
  static auto required(T& x) {
    if constexpr (lists_required_fields<T>) {
      static_assert(std::is_same_v<decltype(&T::hanse_fields), decltype(x.hanse_fields()) (T::*)()>,
                    "this struct has only inherited HANSE_FIELDS, so its own fields would be lost; give it that line");
      return x.hanse_fields()(0);
    } else {
      return std::tuple{};
    }
  }

  static auto tie(T& x) {
    if constexpr (lists_optional_fields<T>)
      return std::tuple_cat(required(x), x.hanse_optional_fields()(0));
    else
      return required(x);
  }

  static constexpr std::string_view name(std::size_t place) {
    constexpr auto count = std::tuple_size_v<decltype(required(std::declval<T&>()))>;
    if constexpr (lists_required_fields<T>)
      if (place < count) return name_at(T::hanse_fields_names(), place);
    if constexpr (lists_optional_fields<T>) return name_at(T::hanse_optional_fields_names(), place - count);
    return {};
  }
};

template <class T>
concept has_fields = lists_required_fields<T> || lists_optional_fields<T> || (is_reflected<T> && std::is_class_v<T>);

template <class Enum, std::size_t Count>
struct enumerators {
  std::string_view names; ///< as in "plain, fine"
  std::array<Enum, Count> values;
};

/// Specialisations have `get()`, which returns the `enumerators`. reflection.hpp has another one.
template <class T>
struct enumerators_of;

template <class T>
concept lists_enumerators = std::is_enum_v<T> && requires(T x) { hanse_enumerators(x); };

template <lists_enumerators T>
struct enumerators_of<T> {
  static constexpr auto get() { return hanse_enumerators(T{}); }
};

template <class T>
concept has_enumerators = lists_enumerators<T> || (is_reflected<T> && std::is_enum_v<T>);

template <class T>
concept lists_enum_texts = requires(T x) { hanse_enum_texts(x); };

/// Returns the text as which an enumerator travels, or an empty text if there is none.
template <class T>
std::string enum_text_at([[maybe_unused]] std::size_t place) {
  if constexpr (lists_enum_texts<T>) {
    constexpr auto texts = hanse_enum_texts(T{});
    static_assert(texts.size() == enumerators_of<T>::get().values.size(), "give each enumerator one text");
    if (place < texts.size()) return std::string{texts[place]};
  }
  return {};
}

template <class T>
  requires has_fields<T> || has_enumerators<T>
struct late_name<T> : derived_name<T> {};

template <class T>
constexpr bool can_send_with_elements();

/// Whether Hanse can encode a T. A struct with fields checks those itself.
template <class T>
inline constexpr bool can_send = can_send_with_elements<T>();
template <class T>
inline constexpr bool can_send<std::optional<T>> = can_send<T>;
template <class T>
inline constexpr bool can_send<nullable<T>> = can_send<T>;
template <class First, class Second>
inline constexpr bool can_send<std::pair<First, Second>> = can_send<std::remove_const_t<First>> && can_send<Second>;
template <class... Ts>
inline constexpr bool can_send<std::tuple<Ts...>> = (can_send<std::remove_reference_t<Ts>> && ...);
template <class... Ts>
inline constexpr bool can_send<std::variant<Ts...>> = ((has_type_id<Ts> && can_send<Ts>) && ...);

template <class Tuple, class>
inline constexpr bool can_send_fields = can_send<std::remove_const_t<Tuple>>;

template <class T>
constexpr bool can_send_with_elements() {
  using access = decltype(caf::inspect_access_type<caf::deserializer, T>());
  if constexpr (one_of<access, caf::inspector_access_type::list, caf::inspector_access_type::map>)
    return can_send<std::remove_const_t<typename T::value_type>>;
  else
    return has_inspect_v<T>;
}

template <class T>
inline constexpr bool may_be_empty = std::is_same_v<T, unknown_fields>;
template <class T>
inline constexpr bool may_be_empty<std::optional<T>> = true;

/// Unlike with CAF's `fallback`, a writer always writes an optional field. So a reader with another default gets the
/// writer's value, and the field's type needs no operator==.
template <class T, std::size_t Place, class Inspector, class Field>
auto field_of(Inspector& f, Field& x) {
  constexpr auto text = fields_of<T>::name(Place);
  const compat::string_view_type name{text.data(), without_suffix(text).size()};
  if constexpr (!can_send<Field>) { // the list of fields has reported it
    return [](Inspector&) { return false; };
  } else if constexpr (may_be_empty<Field> || !is_optional_field<T>(text)) {
    return f.field(name, x);
  } else if constexpr (Inspector::is_loading) {
    T fresh{};
    return f.field(name, x).fallback(std::move(std::get<Place>(fields_of<T>::tie(fresh))));
  } else {
    return f.field(name, [] { return true; }, [&x]() -> Field& { return x; }, [] {}, [](Field) {});
  }
}

/// Reads the name of an enumerator, if a body has one in place of a number. People write such names in JSON.
bool read_enumerator(caf::deserializer& f, std::string& name);

} // namespace hanse::internal

// Each inspector belongs to CAF's namespace, so these are found for the types of all namespaces. A type's own `inspect`
// is more special, and wins.
namespace caf {

template <class Inspector, hanse::internal::has_fields T>
bool inspect(Inspector& f, T& x) {
  using namespace hanse::internal;
  const auto fields = fields_of<T>::tie(x);
  constexpr auto count = std::tuple_size_v<decltype(fields)>;
  check_is_complete<T, count>();
  return [&]<std::size_t... Places>(std::index_sequence<Places...>) {
    // `object` would register the type, which only the types of arguments and results need.
    return f.virtual_object(type_name<T>::value).fields(field_of<T, Places>(f, std::get<Places>(fields))...);
  }(std::make_index_sequence<count>{});
}

template <class Inspector, hanse::internal::has_enumerators T>
bool inspect(Inspector& f, T& x) {
  using namespace hanse::internal;
  constexpr auto all = enumerators_of<T>::get();
  const auto place_of = [&](T value) { return std::size_t(std::ranges::find(all.values, value) - all.values.begin()); };
  const auto name_for = [&](T value) { return std::string{name_at(all.names, place_of(value))}; };
  const auto sent_for = [&](T value) {
    if constexpr (lists_enum_texts<T>)
      return enum_text_at<T>(place_of(value));
    else
      return std::to_underlying(value);
  };
  const auto set_by = [&](const auto& spell, const auto& given) {
    const auto found = std::ranges::find(all.values, given, spell);
    if (found != all.values.end()) x = *found;
    return found != all.values.end();
  };
  if (f.has_human_readable_format())
    return f.apply([&] { return name_for(x); }, [&](const std::string& name) { return set_by(name_for, name); });
  if constexpr (std::is_same_v<Inspector, deserializer>) {
    if (asks_for_shape(f)) {
      auto offered = sent_for(x);
      if (!f.apply(offered)) return false;
      for (const auto value : all.values)
        note_choice(f, spelling_of<T>(), name_for(value), static_cast<std::int64_t>(value),
                    enum_text_at<T>(place_of(value)));
      set_by(sent_for, offered);
      return true; // it offers any value
    }
    if (std::string name; !lists_enum_texts<T> && read_enumerator(f, name)) return set_by(name_for, name);
  }
  return f.apply([&] { return sent_for(x); },
                 [&](const decltype(sent_for(x))& sent) { return set_by(sent_for, sent); });
}

} // namespace caf

// The lambda is generic, so that the check waits until structs that contain each other are complete.
#define HANSE_FIELD_LIST_(list, ...)                                                                                   \
  static constexpr std::string_view list##_names() {                                                                   \
    return #__VA_ARGS__;                                                                                               \
  }                                                                                                                    \
  auto list() {                                                                                                        \
    return [hanse_tied = std::tie(__VA_ARGS__)](auto hanse_later) {                                                    \
      static_assert(hanse::internal::can_send_fields<decltype(hanse_tied), decltype(hanse_later)>,                     \
                    "one of these fields cannot be sent: give its type HANSE_FIELDS or HANSE_ENUM, or replace it");    \
      return hanse_tied;                                                                                               \
    };                                                                                                                 \
  }

/// Lists the fields of a struct, in its public part and in the order in which they travel:
///   struct lot { std::string product; std::int64_t count = 1; HANSE_FIELDS(product, count) };
#define HANSE_FIELDS(...) HANSE_FIELD_LIST_(hanse_fields, __VA_ARGS__)

/// Lists the further fields of a struct, which a message or a stored value may lack. They then keep their defaults.
#define HANSE_OPTIONAL_FIELDS(...) HANSE_FIELD_LIST_(hanse_optional_fields, __VA_ARGS__)

/// Lists the enumerators of an enum, after it and in its namespace: `HANSE_ENUM(grade, plain, fine)`. An enum travels
/// as its number, and a reader refuses any other number.
#define HANSE_ENUM(type, ...)                                                                                          \
  [[maybe_unused]] constexpr auto hanse_enumerators(type) {                                                            \
    using enum type;                                                                                                   \
    return hanse::internal::enumerators{#__VA_ARGS__, std::array{__VA_ARGS__}};                                        \
  }

/// Lets an enum travel as these texts, like a `StrEnum` or a `Literal` of Python. It follows HANSE_ENUM, and has the
/// same order: `HANSE_ENUM_TEXTS(grade, "plain", "extra fine")`.
#define HANSE_ENUM_TEXTS(type, ...)                                                                                    \
  [[maybe_unused]] constexpr auto hanse_enum_texts(type) {                                                             \
    return std::to_array<std::string_view>({__VA_ARGS__});                                                             \
  }
