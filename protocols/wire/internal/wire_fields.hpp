// Fields that many structures on the wire share. A structure lists its fields once, for writing and for reading:
//
//   constexpr auto mark_fields = [](auto& m, const auto& f) { f(m.source, m.epoch, field(m.name, name_size_max)); };
//
// Not installed.
#pragma once

#include "hanse/crypto/hash.hpp"
#include "hanse/crypto/identity.hpp"
#include "hanse/protocols/wire/protocol_id.hpp"
#include "hanse/protocols/wire/shared_bytes.hpp"

#include <algorithm>
#include <array>
#include <variant>

namespace hanse {

/// Combines several lambdas into one visitor for a variant.
template <class... F>
struct overloaded : F... {
  using F::operator()...;
};

/// Whether `T` is `U`, constant or not.
template <class T, class U>
concept is = std::same_as<std::remove_const_t<T>, U>;

} // namespace hanse

namespace hanse::internal {

template <class... Values>
void write_array(msgpack_writer& out, const Values&... values);

/// Writes a value: integers and enumerations as unsigned, identities, hashes and bytes as binaries, an empty optional
/// as nil, and lists and structures as arrays. Other types have their own `write`. `how` is as for reading.
template <class T, class... How>
void transfer(msgpack_writer& out, const T& value, const How&... how) {
  if constexpr (std::is_same_v<T, bool>)
    out.boolean(value);
  else if constexpr (std::is_unsigned_v<T> || std::is_enum_v<T>)
    out.unsigned_integer(static_cast<std::uint64_t>(value));
  else if constexpr (std::is_convertible_v<const T&, std::string_view>)
    out.text(value);
  else if constexpr (std::is_convertible_v<const T&, byte_view>)
    out.blob(value);
  else if constexpr (requires { value.wire(); })
    out.blob(value.wire());
  else if constexpr (requires { value.view(); })
    out.blob(value.view());
  else if constexpr (requires { value.has_value(); })
    value ? transfer(out, *value, how...) : out.nil();
  else if constexpr (std::is_invocable_v<const T&, msgpack_writer&>)
    value(out);
  else if constexpr ((std::is_invocable_v<const How&, byte_view> || ...))
    out.blob(encode(value));
  else if constexpr (requires { value.begin(); }) {
    out.array(value.size());
    for (const auto& v : value) transfer(out, v);
  } else if constexpr (sizeof...(how) > 0)
    (how(value, [&](const auto&... fields) { write_array(out, fields...); }), ...);
  else
    write(out, value);
}

/// Writes values one after the other.
template <class... Values>
void write_values(msgpack_writer& out, const Values&... values) {
  (transfer(out, values), ...);
}

/// Writes an array of these values.
template <class... Values>
void write_array(msgpack_writer& out, const Values&... values) {
  out.array(sizeof...(values));
  write_values(out, values...);
}

/// The bytes of an array of these values.
template <class... Values>
bytes encode_array(const Values&... values) {
  msgpack_writer out;
  write_array(out, values...);
  return std::move(out).take();
}

/// Reads an identity. Unless `decode` is identity::decode, only kind and length are checked; the key is then checked
/// when a signature is verified.
inline identity read_identity(msgpack_reader& in, decltype(identity::decode)* decode = identity::decode_unchecked) {
  const auto data = in.blob_exactly(identity::size_bytes);
  if (!in.good()) return {};
  auto id = decode(data);
  if (id) return *id;
  in.fail(id.error());
  return {};
}

/// Decodes an identity that can be a node: an individual, with its key checked.
inline expected<identity> decode_node(byte_view wire) {
  auto id = identity::decode(wire);
  if (id && id->kind() != identity_kind::individual) return error{errc::bad_type, "a node is an individual"};
  return id;
}

/// Reads a number or an enumeration: at most `max`, and never more than fits its type.
template <class Number, class Max = std::uint64_t>
Number read_number(msgpack_reader& in, Max max = wire_number_max) {
  constexpr auto largest = UINT64_MAX >> (64 - 8 * sizeof(Number));
  return static_cast<Number>(in.unsigned_integer(std::min(largest, static_cast<std::uint64_t>(max))));
}

template <class... Values>
void read_array(msgpack_reader& in, Values&&... values);

/// Reads a value. `how` is what its type leaves open: the largest number, the most bytes of a text or binary (needed),
/// `identity::decode` to check a key as well, another decoder of a binary, or the function that lists the fields.
template <class T, class... How>
void transfer(msgpack_reader& in, T& value, const How&... how) {
  if constexpr (std::is_same_v<T, bool>)
    value = in.boolean();
  else if constexpr (std::is_unsigned_v<T> || std::is_enum_v<T>)
    value = read_number<T>(in, how...);
  else if constexpr (std::is_same_v<T, std::string>)
    value = in.text(how...);
  else if constexpr (std::is_same_v<T, byte_view>)
    value = in.blob(how...);
  else if constexpr (std::is_same_v<T, bytes>)
    value = to_bytes(in.blob(how...));
  else if constexpr (std::is_same_v<T, shared_bytes>)
    value = shared_bytes::copy_of(in.blob(how...));
  else if constexpr (std::is_same_v<T, identity>)
    value = read_identity(in, how...);
  else if constexpr (std::is_same_v<T, digest>)
    transfer(in, value.bytes);
  else if constexpr (requires { read(in, value); })
    read(in, value);
  else if constexpr (requires { value.has_value(); }) {
    if (!in.nil()) transfer(in, value.emplace(), how...);
  } else if constexpr (std::is_invocable_v<T&, msgpack_reader&>)
    value(in);
  else if constexpr ((std::is_invocable_v<const How&, byte_view> || ...)) {
    const auto wire = in.blob(codec_size_max);
    if (!in.good()) return;
    auto decoded = (how(wire), ...);
    decoded ? value = *std::move(decoded), void() : in.fail(decoded.error());
  } else if constexpr (sizeof...(how) > 0)
    (how(value, [&](auto&&... fields) { read_array(in, fields...); }), ...);
  else { // std::array<std::byte, n>
    copy_bytes(in.blob_exactly(value.size()), value.data());
  }
}

/// Reads values one after the other.
template <class... Values>
void read_values(msgpack_reader& in, Values&&... values) {
  (transfer(in, values), ...);
}

/// Reads an array of exactly these values.
template <class... Values>
void read_array(msgpack_reader& in, Values&&... values) {
  in.array_exactly(sizeof...(values));
  read_values(in, values...);
}

/// A value with the details that reading it needs.
template <class T, class... How>
auto field(T& value, How... how) {
  return [&value, how...](auto& codec) { transfer(codec, value, how...); };
}

template <class List, class... How>
void transfer_list(msgpack_writer& out, const List& list, std::size_t, const How&... how) {
  out.array(list.size());
  for (const auto& v : list) transfer(out, v, how...);
}

template <class List, class... How>
void transfer_list(msgpack_reader& in, List& list, std::size_t max, const How&... how) {
  const auto count = in.array(max);
  list.reserve(std::min<std::size_t>(count, 64)); // grows with what was really sent
  for (std::size_t i = 0; i < count && in.good(); ++i) transfer(in, list.emplace_back(), how...);
}

/// A list of at most `max` elements. `how` applies to each.
template <class List, class... How>
auto list_of(List& list, std::size_t max, How... how) {
  return [&list, max, how...](auto& codec) { transfer_list(codec, list, max, how...); };
}

inline digest read_digest(msgpack_reader& in) {
  digest d;
  transfer(in, d);
  return d;
}

/// Whether `text` is UTF-8 without control characters (U+0000 to U+001F, U+007F to U+009F).
inline bool is_plain_text(std::string_view text) noexcept {
  if (!is_utf8(text)) return false;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const auto c = static_cast<unsigned char>(text[i]);
    if (c < 0x20 || c == 0x7f) return false;
    if (c == 0xc2 && static_cast<unsigned char>(text[i + 1]) < 0xa0) return false;
  }
  return true;
}

/// A value that is written as nil if it is none.
template <class T>
void transfer_or_nil(msgpack_writer& out, const T& value) {
  value ? transfer(out, value) : out.nil();
}

template <class T, class... How>
void transfer_or_nil(msgpack_reader& in, T& value, const How&... how) {
  if (!in.nil()) transfer(in, value, how...);
}

/// Begins a positional array with what it is and its version, or only the version. Checks them before the number of
/// fields, so that a later version with more fields gives `bad_version`.
inline void read_head(msgpack_reader& in, std::size_t field_count, std::uint64_t version, std::string_view kind = {}) {
  const auto found = in.array(codec_tokens_max);
  if (!kind.empty() && in.text(kind.size() + 16) != kind) in.fail({errc::bad_type, "expected " + std::string{kind}});
  if (in.unsigned_integer() != version) in.fail(errc::bad_version);
  if (found != field_count) in.fail(errc::bad_value);
}

/// Whether every element has a greater `key` than the one before.
template <class List, class Key = std::identity>
bool ascends(const List& list, Key key = {}) {
  return std::ranges::adjacent_find(list, std::greater_equal<>{}, key) == list.end();
}

/// The alternative `index` of a variant, with its default value.
template <class Variant, std::size_t I = 0>
Variant alternative(std::size_t index) {
  if constexpr (I + 1 < std::variant_size_v<Variant>)
    if (index != I) return alternative<Variant, I + 1>(index);
  return Variant{std::in_place_index<I>};
}

/// How the messages of a protocol begin: with their kind, which is `first_kind` plus the index in their variant, and
/// then with the version, unless that is 0.
struct message_format {
  std::uint64_t first_kind = 0;
  std::uint64_t version = 1;
  std::size_t size_max = codec_size_max;
};

/// The bytes of a message. `list_fields` is an `overloaded` for all kinds.
template <class Message, class Fields>
bytes encode_message(const Message& message, const message_format& format, const Fields& list_fields,
                     std::size_t capacity = 0) {
  auto out = msgpack_writer::with_capacity(capacity);
  const auto write = [&](const auto&... fields) {
    out.array(1 + (format.version != 0) + sizeof...(fields));
    out.unsigned_integer(format.first_kind + message.index());
    if (format.version != 0) out.unsigned_integer(format.version);
    write_values(out, fields...);
  };
  std::visit([&](const auto& m) { list_fields(m, write); }, message);
  return std::move(out).take();
}

/// `check` is another `overloaded`. It returns what is wrong with a message whose fields are within their limits, or
/// `none`. Errors: those of msgpack_reader and `check`, `bad_version`, `bad_type` (kind), `bad_value` (field count).
template <class Message, class Fields, class Check>
expected<Message> decode_message(byte_view wire, const message_format& format, const Fields& list_fields,
                                 const Check& check) {
  msgpack_reader in{wire, format.size_max};
  const auto count = in.array(codec_tokens_max);
  const auto index = in.unsigned_integer() - format.first_kind; // huge for a kind before the first
  if (format.version != 0 && in.unsigned_integer() != format.version) in.fail(errc::bad_version);
  if (index >= std::variant_size_v<Message>) in.fail(error{errc::bad_type, "an unknown kind of message"});
  if (!in.good()) return in.finish().error();
  expected<Message> message{alternative<Message>(index)};
  const auto read = [&](auto&&... fields) {
    if (count != 1 + (format.version != 0) + sizeof...(fields)) in.fail(errc::bad_value);
    read_values(in, fields...);
  };
  std::visit([&](auto& m) { list_fields(m, read); }, *message);
  HANSE_CHECK(in.finish());
  if (const auto wrong = std::visit(check, *message); wrong != errc::none) return wrong;
  return message;
}

} // namespace hanse::internal
