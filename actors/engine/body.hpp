// Message bodies of typed actors: a canonical msgpack array of the handler's arguments, with atoms as their short name
// ("add" for add_atom). Every type with an `inspect` for CAF can be sent. Objects, tuples and sequences are arrays,
// maps are arrays of pairs, bytes are binary, absent optionals are nil, and variants are [type name, value]. The guide
// docs/reference/values.md has the format. A struct may gain optional fields at its end: a reader takes missing ones
// as absent, and skips those that it does not know, or keeps them in `unknown_fields`.
#pragma once

#include "hanse/actors/base/type_ids.hpp"
#include "hanse/actors/caf_private/optional_fields.hpp"
#include "hanse/protocols/wire/codec.hpp"

#include <caf/byte_buffer.hpp>
#include <caf/deserializer.hpp>
#include <caf/inspector_access.hpp>
#include <caf/message.hpp>
#include <caf/serializer.hpp>

#include <functional>
#include <optional>
#include <tuple>

namespace hanse {

/// The types of a handler's arguments and results.
struct handler_types {
  caf::type_id_list arguments;
  caf::type_id_list results; ///< empty for result<void>
  std::uint64_t name = 0;    ///< internal::handler_name of the arguments
  bool has_lookalike = true; ///< false: no body fits both this handler and another one of its interface
  bool may_wait = false;     ///< the handler is a method whose work may go on while the engine takes other messages
  std::string_view parameters = {}; ///< their names after the atom, as in "product, count", if the compiler tells them
  bool is_for_events = false;       ///< the events of a topic reach it, and no call does
};

/// Encodes the content of a message. `buffer` is reused as memory. Errors: `schema_mismatch` for a type that cannot be
/// sent, `too_long` over message_size_max, `too_deep` over arguments_depth_max.
expected<bytes> encode_message(const caf::message& content, bytes buffer = {});

/// Decodes exactly these types. `fitting` gets the number of arguments that were read. Errors: those of msgpack_reader,
/// `schema_mismatch`, and `bad_value` if the `inspect` of a type refuses the value. The detail names the argument.
expected<caf::message> decode_message(caf::type_id_list types, byte_view body, std::size_t* fitting = nullptr);

/// Decodes the arguments of the handler that the body names, or else of the only one that fits. Errors:
/// `schema_mismatch`; the detail lists the handlers that fit, or says why the closest one does not.
expected<caf::message> decode_message(std::span<const handler_types> handlers, byte_view body);

/// The fields that a later version has added to a struct. A struct with this member keeps them when it is sent on or
/// stored. Name the member in `inspect` like a field: `f.field("unknown", x.unknown)`. Other formats than Hanse's leave
/// it out. Assign `{}` to drop the fields.
struct unknown_fields {
  bytes encoded;                  ///< as they came: a list from C++, or a map from Python and the shell
  std::vector<std::string> known; ///< with a map: the names of the struct's own fields, so that it leaves as a map, too

  bool empty() const noexcept { return encoded.empty(); }
  friend auto operator<=>(const unknown_fields&, const unknown_fields&) = default;
};

/// An optional that travels as nothing or as its bare value, like `T | None` in Python. Use it for arguments, results
/// and items. CAF wraps a std::optional into a list there, though not if it is the field of a struct.
template <class T>
struct nullable : std::optional<T> {
  using std::optional<T>::optional;
};

namespace internal {

/// Returns the name at this place in a list such as "product, count". Returns an empty text beyond the list's end.
constexpr std::string_view name_at(std::string_view names, std::size_t place) {
  for (; place > 0; --place) names.remove_prefix(std::min(names.find(','), names.size() - 1) + 1);
  names = names.substr(0, names.find(','));
  while (names.starts_with(' ')) names.remove_prefix(1);
  return names.substr(0, names.find(' '));
}

/// Says where a stored value has fields that its type does not know. internal/body_loader.hpp finds and keeps them.
struct skipped_fields {
  std::vector<std::vector<std::size_t>> paths; ///< the places of the fields that lead to each struct
  bool can_be_kept = true; ///< false if a struct is in a list or a variant, where its place says nothing about it
};

/// The writer or reader of a body; null if `f` is for another format, such as JSON or a configuration.
msgpack_writer* writer_of(caf::serializer& f) noexcept;
msgpack_reader* reader_of(caf::deserializer& f) noexcept;

/// If `f` only asks for the shape of a type (internal/description.hpp), tells it that a value of this kind comes next.
bool note_shape(caf::deserializer& f, std::string_view kind);
bool asks_for_shape(const caf::deserializer& f) noexcept;

/// The last value that `f`, which asks for a shape, has offered is an enum with this member. `text` counts if the enum
/// travels as text.
void note_choice(caf::deserializer& f, std::string_view type, std::string_view name, std::int64_t number,
                 std::string_view text);

expected<bytes> write_body(std::size_t arguments, const std::function<bool(caf::serializer&)>& write,
                           bytes buffer = {});
expected<unit> read_body(byte_view body, std::size_t arguments,
                         const std::function<bool(caf::deserializer&, std::size_t& read)>& read);

/// Like read_body with one argument, for what a person has written: an unknown name of a field is a mistake.
expected<unit> read_setting(byte_view body, const std::function<bool(caf::deserializer&, std::size_t&)>& read);

/// Tell the reader or writer of a body where the open struct has its unknown fields. Other inspectors ignore that.
void keep_unknown_fields(caf::deserializer& f, unknown_fields& x) noexcept;
void add_unknown_fields(caf::serializer& f, const unknown_fields& x) noexcept;

/// Reads a `char` from a machine of either kind. CAF takes it for an `int8_t` on x86, and for a `uint8_t` on ARM.
bool read_char(caf::deserializer& f, char& x) noexcept;

/// Reads the 33 bytes of an identity, or its text, which people write in JSON.
bool read_identity(msgpack_reader& in, identity& x);

/// Reads the 32 bytes of a digest like other bytes, or as the 64 hexadecimal digits that commands print.
bool read_digest(msgpack_reader& in, digest& x);

/// Reads 64 hexadecimal digits. Returns false for any other text.
bool parse_digest(std::string_view text, digest& x);

/// The text form of a capability, for this header, which has only the name of that type.
std::string capability_text(const eris_capability& x);
bool parse_capability(std::string_view text, eris_capability& x);

template <class Inspector>
bool inspect_capability(Inspector& f, eris_capability& x) {
  if constexpr (std::is_same_v<Inspector, caf::deserializer>)
    if (note_shape(f, "text")) return true;
  auto get = [&x] { return capability_text(x); };
  auto set = [&x](const std::string& text) { return parse_capability(text, x); };
  return f.apply(get, set);
}

/// Reads binary data, a list of bytes, or text such as "0x00ff", which people write in JSON. The result may be a view
/// of `buffer`.
byte_view read_bytes(msgpack_reader& in, bytes& buffer);

/// Writes the name of its handler into a body that also fits another one, or with `in_any_version` an earlier version
/// of another one.
expected<bytes> for_handler(expected<bytes> body, caf::type_id_list arguments, std::span<const handler_types> handlers,
                            bool in_any_version = true);

/// Fills in the names and lookalikes of the handlers of one interface.
void describe(std::span<handler_types> handlers);

template <class T>
inline constexpr bool is_byte_v =
    std::is_same_v<T, std::byte> || std::is_same_v<T, std::uint8_t> || std::is_same_v<T, caf::byte_buffer::value_type>;

} // namespace internal

/// Encodes arguments like encode_message.
template <class... Ts>
expected<bytes> encode_body(const Ts&... xs) {
  return internal::write_body(sizeof...(Ts), [&]([[maybe_unused]] caf::serializer& f) { return (f.apply(xs) && ...); });
}

/// Decodes exactly these arguments, like decode_message.
template <class... Ts>
expected<std::tuple<Ts...>> decode_body(byte_view body) {
  std::tuple<Ts...> result;
  HANSE_CHECK(internal::read_body(
      body, sizeof...(Ts), [&]([[maybe_unused]] caf::deserializer& f, [[maybe_unused]] std::size_t& read) {
        return std::apply([&](auto&... xs) { return ((f.apply(xs) && ++read) && ...); }, result);
      }));
  return result;
}

template <class Inspector>
bool inspect(Inspector& f, identity& x) {
  if constexpr (std::is_same_v<Inspector, caf::serializer>) {
    if (auto* out = internal::writer_of(f)) return out->blob(x.wire()), true;
  } else if constexpr (std::is_same_v<Inspector, caf::deserializer>) {
    if (auto* in = internal::reader_of(f)) return internal::read_identity(*in, x);
    if (internal::note_shape(f, "identity")) return true;
  }
  auto get = [&x] { return x.is_none() ? std::string{} : to_string(x); };
  auto set = [&x](const std::string& text) {
    auto read = text.empty() ? expected<identity>{identity{}} : identity::parse(text);
    if (read) x = *read;
    return read.has_value();
  };
  return f.apply(get, set);
}

template <class Inspector, class T>
bool inspect(Inspector& f, nullable<T>& x) {
  if constexpr (std::is_same_v<Inspector, caf::serializer>) {
    if (auto* out = internal::writer_of(f)) {
      if (!x) out->nil();
      return !x || f.apply(*x);
    }
  } else if constexpr (std::is_same_v<Inspector, caf::deserializer>) {
    x.reset();
    auto* in = internal::reader_of(f);
    if (in || internal::asks_for_shape(f)) return (in && in->nil()) || f.apply(x.emplace());
  }
  return f.apply(static_cast<std::optional<T>&>(x));
}

/// A digest is binary in a body, and hexadecimal text in other formats.
template <class Inspector>
bool inspect(Inspector& f, digest& x) {
  if constexpr (std::is_same_v<Inspector, caf::serializer>) {
    if (auto* out = internal::writer_of(f)) {
      out->blob(x.view());
      return true;
    }
  } else if constexpr (std::is_same_v<Inspector, caf::deserializer>) {
    if (auto* in = internal::reader_of(f)) return internal::read_digest(*in, x);
    if (internal::note_shape(f, "bytes")) return true;
  }
  auto get = [&x] { return to_hex(x.view()); };
  auto set = [&x](const std::string& text) { return internal::parse_digest(text, x); };
  return f.apply(get, set);
}

/// A capability is its text, "urn:eris:…", in every format. A program's own `inspect` for it wins over this template.
template <class Inspector, std::same_as<eris_capability> Capability>
bool inspect(Inspector& f, Capability& x) {
  return internal::inspect_capability(f, x);
}

} // namespace hanse

/// Reads a `char` as internal::read_char does. The library cannot define this, because GCC and Clang give it different
/// symbols. It is always inlined, so that the linker cannot put CAF's own version in its place.
template <>
[[gnu::always_inline]] inline bool caf::deserializer::value<char>(char& x) noexcept {
  return hanse::internal::read_char(*this, x);
}

/// The member is no field of its own, so it may stand anywhere among the others.
template <>
struct caf::inspector_access<hanse::unknown_fields> {
  template <class Inspector, class Name, class IsValid, class SyncValue>
  static bool load_field([[maybe_unused]] Inspector& f, Name, hanse::unknown_fields& x, IsValid&, SyncValue&) {
    static_assert(std::is_empty_v<SyncValue>, "name the member hanse::unknown_fields itself, without a setter");
    x = {};
    if constexpr (std::is_same_v<Inspector, caf::deserializer>) hanse::internal::keep_unknown_fields(f, x);
    return true;
  }

  template <class Inspector, class Name>
  static bool save_field([[maybe_unused]] Inspector& f, Name, [[maybe_unused]] const hanse::unknown_fields& x) {
    if constexpr (std::is_same_v<Inspector, caf::serializer>) hanse::internal::add_unknown_fields(f, x);
    return true;
  }
};

/// Writes bytes in one piece. CAF would call a virtual function for each of them.
template <class Byte>
  requires(hanse::internal::is_byte_v<Byte>)
struct caf::inspector_access<std::vector<Byte>> : caf::inspector_access_base<std::vector<Byte>> {
  template <class Inspector>
  static bool apply(Inspector& f, std::vector<Byte>& xs) {
    if constexpr (std::is_same_v<Inspector, caf::serializer>) {
      if (auto* out = hanse::internal::writer_of(f))
        return out->blob({reinterpret_cast<const std::byte*>(xs.data()), xs.size()}), true;
    } else if constexpr (std::is_same_v<Inspector, caf::deserializer>) {
      if (auto* in = hanse::internal::reader_of(f)) {
        hanse::bytes buffer;
        const auto data = hanse::internal::read_bytes(*in, buffer);
        auto* first = reinterpret_cast<const Byte*>(data.data());
        xs.assign(first, first + data.size());
        return in->good();
      }
      if (hanse::internal::note_shape(f, "bytes")) return true;
    }
    return f.list(xs);
  }
};
