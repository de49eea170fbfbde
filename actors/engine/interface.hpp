// What a node must know about a typed actor to host and call it: its protocol, messages and errors. Only these
// templates are compiled for every interface.
#pragma once

#include "hanse/actors/base/caf_compat.hpp"
#include "hanse/actors/engine/body.hpp"
#include "hanse/protocols/wire/protocol_id.hpp"

#include <caf/is_error_code_enum.hpp>

#include <array>
#include <span>

namespace hanse {

/// The protocol of a typed interface; HANSE_PROTOCOL specialises it beside the interface. A program and its plug-ins
/// may name the same type differently, so this and what reads it are hidden from the dynamic linker.
template <class Interface>
struct [[gnu::visibility("hidden")]] protocol_of;

/// An error enum that the handlers of an interface return.
struct error_type {
  caf::type_id_t id;
  caf::error (*make)(std::uint8_t code, const std::string& detail);
};

/// What a node knows about a typed interface at run time.
struct engine_interface {
  std::string_view protocol; ///< "calculator/1.0"
  std::span<const handler_types> handlers;
  std::span<const error_type> errors; ///< besides CAF's and Hanse's
};

namespace internal {

/// Whether `text` is "name/major.minor", as parse_protocol_id reads it.
constexpr bool is_protocol_text(std::string_view text) {
  const auto slash = text.find('/');
  if (slash == 0 || slash == text.npos || slash > 64) return false;
  for (std::size_t i = 0; i < slash; ++i) {
    const char c = text[i];
    const bool is_alphanumeric = (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9');
    if (!is_alphanumeric && (i == 0 || (c != '.' && c != '_' && c != '-'))) return false;
  }
  std::size_t digits = 0, dots = 0;
  for (const char c : text.substr(slash + 1)) {
    if (c >= '0' && c <= '9')
      ++digits;
    else if (c != '.' || digits == 0 || dots++ > 0)
      return false;
    else
      digits = 0;
  }
  return digits > 0 && digits <= 5;
}

template <class Interface>
inline constexpr bool has_protocol_v = requires { protocol_of<Interface>::value; };

template <class T>
inline constexpr bool is_typed_actor_v = false;
template <class... Signatures>
inline constexpr bool is_typed_actor_v<caf::typed_actor<Signatures...>> = true;

template <class T>
inline constexpr bool has_inspect_v =
    !std::is_same_v<decltype(caf::inspect_access_type<caf::deserializer, T>()), caf::inspector_access_type::none>;

/// These two return true or fail to compile. They check one type each, so that the compiler's message names the type.
template <class T>
constexpr bool check_type_id() {
  if constexpr (!std::is_void_v<T> && !std::is_same_v<T, caf::unit_t>)
    static_assert(caf::has_type_id_v<T>,
                  "a type in this interface has no type id: add it to a CAF_BEGIN_TYPE_ID_BLOCK");
  return true;
}
template <class T>
constexpr bool check_inspect() {
  if constexpr (caf::has_type_id_v<T>) // one mistake gets one error
    static_assert(has_inspect_v<T>,
                  "a type in this interface has no inspect(): write one beside it, as CAF's manual shows");
  return true;
}

/// What HANSE_PROTOCOL checks about an interface.
template <class>
struct interface_check {
  static constexpr bool is_typed = false, has_ids = true, can_travel = true;
};
template <class Signature>
struct signature_check;
template <class... Rs, class... As>
struct signature_check<caf::result<Rs...>(As...)> {
  static constexpr bool has_ids = (check_type_id<As>() && ...) && (check_type_id<Rs>() && ...);
  static constexpr bool can_travel = (check_inspect<As>() && ...);
};
template <class SignatureList>
struct signatures_check;
template <template <class...> class List, class... Signatures>
struct signatures_check<List<Signatures...>> {
  static constexpr bool is_typed = true;
  static constexpr bool has_ids = (signature_check<Signatures>::has_ids && ...);
  static constexpr bool can_travel = (signature_check<Signatures>::can_travel && ...);
};
template <class... Ts> // signatures, or a trait that lists them
struct interface_check<caf::typed_actor<Ts...>> : signatures_check<typename caf::typed_actor<Ts...>::signatures> {};

template <class... Ts>
caf::type_id_list ids_of() {
  if constexpr ((caf::has_type_id_v<Ts> && ...))
    return caf::make_type_id_list<Ts...>();
  else // HANSE_PROTOCOL has reported it
    return caf::make_type_id_list<>();
}

template <class Enum>
error_type error_type_of() {
  static_assert(caf::is_error_code_enum_v<Enum> && caf::has_type_id_v<Enum>,
                "after its text HANSE_PROTOCOL takes error enums: each needs a type id and CAF_ERROR_CODE_ENUM");
  return {caf::type_id_v<Enum>, [](std::uint8_t code, const std::string& detail) {
            return detail.empty() ? caf::make_error(static_cast<Enum>(code))
                                  : caf::make_error(static_cast<Enum>(code), detail);
          }};
}

template <class... Enums>
std::span<const error_type> errors_of() {
  static const std::array<error_type, sizeof...(Enums)> all{error_type_of<Enums>()...};
  return all;
}

template <class... Rs, class... As>
handler_types types_of(caf::result<Rs...> (*)(As...)) {
  if constexpr (((std::is_same_v<Rs, void> || std::is_same_v<Rs, caf::unit_t>) && ...))
    return {ids_of<As...>(), ids_of<>()};
  else
    return {ids_of<As...>(), ids_of<Rs...>()};
}

template <template <class...> class List, class... Signatures>
std::array<handler_types, sizeof...(Signatures)> types_of(List<Signatures...>) {
  std::array<handler_types, sizeof...(Signatures)> handlers{types_of(static_cast<Signatures*>(nullptr))...};
  describe(handlers);
  return handlers;
}

} // namespace internal

/// The messages of a typed interface.
template <class Interface>
[[gnu::visibility("hidden")]] std::span<const handler_types> handlers_of() {
  static_assert(internal::is_typed_actor_v<Interface>,
                "an engine is a caf::typed_actor<…>: a caf::actor does not say which messages it takes");
  static_assert(internal::interface_check<Interface>::has_ids);
  if constexpr (internal::is_typed_actor_v<Interface>) {
    static const auto handlers = internal::types_of(typename Interface::signatures{});
    return handlers;
  } else {
    return {};
  }
}

template <class Interface>
[[gnu::visibility("hidden")]] engine_interface interface_of() {
  constexpr bool is_complete = internal::has_protocol_v<Interface> || !internal::is_typed_actor_v<Interface>;
  static_assert(is_complete,
                "this interface has no protocol: write HANSE_PROTOCOL(my_actor, \"my-protocol/1.0\") after it, in the "
                "global namespace");
  if constexpr (internal::has_protocol_v<Interface>)
    return {protocol_of<Interface>::value, handlers_of<Interface>(), protocol_of<Interface>::errors()};
  else
    return {{}, handlers_of<Interface>(), {}};
}

namespace internal {

/// Writes or reads the address of the actor behind a handle. `interface` is null if it has no protocol.
bool write_handle(caf::serializer& f, const caf::strong_actor_ptr& x, const engine_interface* interface);
bool read_handle(caf::deserializer& f, caf::strong_actor_ptr& x, const engine_interface* interface);

template <class Inspector>
bool inspect_handle(Inspector& f, caf::strong_actor_ptr& x, const engine_interface* interface) {
  if constexpr (std::is_same_v<Inspector, caf::serializer>) {
    if (writer_of(f)) return write_handle(f, x, interface);
  } else if constexpr (std::is_same_v<Inspector, caf::deserializer>) {
    if (reader_of(f)) return read_handle(f, x, interface);
  }
  return f.apply(x);
}

/// Returns the protocol of an interface, then those of the interfaces that it extends, as far as this program has a
/// HANSE_PROTOCOL for them.
std::vector<protocol_id> protocols_of(const engine_interface& interface);

void add_known_interface(std::string_view protocol, std::span<const handler_types> handlers);

/// Returns a protocol of this program whose interface has a type that is not registered, or an empty text.
std::string protocol_with_unregistered_type();

/// Notes the handlers that only the durable objects of an interface reach, for its description. Their `results` are the
/// answers that they take. It runs before `main`.
bool add_continuations(std::span<const handler_types> interface, std::span<const handler_types> continuations);

template <template <class...> class List, class... Signatures>
void add_known_interface(std::string_view protocol, List<Signatures...>) {
  const std::array<handler_types, sizeof...(Signatures)> handlers{types_of(static_cast<Signatures*>(nullptr))...};
  add_known_interface(protocol, std::span<const handler_types>{handlers});
}

/// Runs before `main`, so it must not need CAF's table of types.
template <class Interface>
bool make_known(std::string_view protocol) {
  if constexpr (is_typed_actor_v<Interface>) add_known_interface(protocol, typename Interface::signatures{});
  return true;
}

template <class Handle>
[[gnu::visibility("hidden")]] const engine_interface* interface_if_known() {
  if constexpr (has_protocol_v<Handle>) {
    static const auto interface = interface_of<Handle>();
    return &interface;
  } else {
    return nullptr;
  }
}

} // namespace internal
} // namespace hanse

/// Tells the node the interface of a typed handle in a message. It needs that only for engines that are not C++ actors.
/// Handles travel without this, too.
template <class... Signatures>
struct caf::inspector_access<caf::typed_actor<Signatures...>>
    : caf::inspector_access_base<caf::typed_actor<Signatures...>> {
  using handle = caf::typed_actor<Signatures...>;

  template <class Inspector>
  static bool apply(Inspector& f, handle& x) {
    auto actor = caf::actor_cast<caf::strong_actor_ptr>(x);
    if (!hanse::internal::inspect_handle(f, actor, hanse::internal::interface_if_known<handle>())) return false;
    if constexpr (Inspector::is_loading) x = caf::actor_cast<handle>(std::move(actor));
    return true;
  }
};

/// Names the protocol of an interface: `HANSE_PROTOCOL(calculator_actor, "calculator/1.0")`, in the global namespace.
/// Add the error enums that its handlers return, so that remote callers get the same errors.
#define HANSE_PROTOCOL(interface, text, ...)                                                                           \
  static_assert(hanse::internal::interface_check<interface>::is_typed,                                                 \
                "an engine is a caf::typed_actor<...>: a caf::actor does not say which messages it takes");            \
  static_assert(hanse::internal::interface_check<interface>::has_ids);                                                 \
  static_assert(hanse::internal::interface_check<interface>::can_travel);                                              \
  static_assert(hanse::internal::is_protocol_text(text),                                                               \
                "a protocol is named like \"my-protocol/1.0\": lower-case letters, digits, . _ -, and a version");     \
  template <>                                                                                                          \
  struct [[gnu::visibility("hidden")]] hanse::protocol_of<interface> {                                                 \
    static inline const bool is_known = hanse::internal::make_known<interface>(text);                                  \
    static constexpr std::string_view value = text;                                                                    \
    static std::span<const hanse::error_type> errors() { return hanse::internal::errors_of<__VA_ARGS__>(); }           \
  };
