// Lets a struct list its members once. That list reads the struct from a message of the local sockets, writes it, and
// describes it for the manual:
//
//   struct page {
//     std::string after;
//     std::uint32_t count = 256;
//     void fields(field_list& f) {
//       f("after", after);
//       f("count", count).range(1, 1024);
//     }
//   };
//
// A message is a nlohmann::json in either encoding. Bytes are its binary values, which lines of JSON show in
// hexadecimal.
#pragma once

#include "hanse/crypto/error.hpp"
#include "hanse/crypto/identity.hpp"

#include <filesystem>
#include <limits>
#include <map>
#include <nlohmann/json.hpp>
#include <optional>

namespace hanse {
struct protocol_id;
struct trace_id;
} // namespace hanse

namespace hanse::app {

struct field_reading;
struct value_form;

/// A member of a struct, and what it may be. The member's initial value is its default.
struct field_rule {
  const char* key;
  void* value;
  const value_form* form;
  const char* about; ///< for the manual; empty if the key says it all

  bool is_required = false;
  bool is_null_if_absent = false;
  std::uint64_t min = 0, max = UINT64_MAX;
  std::vector<std::string> choices = {};

  /// A request must have this key. A text must not be empty.
  field_rule& required() { return is_required = true, *this; }
  /// Writes an empty std::optional as null, where otherwise its key is left out.
  field_rule& or_null() { return is_null_if_absent = true, *this; }
  /// Bounds an unsigned number in a request.
  field_rule& range(std::uint64_t least, std::uint64_t most) { return min = least, max = most, *this; }
  /// Lists the texts that a request may have.
  field_rule& one_of(std::vector<std::string> texts) { return choices = std::move(texts), *this; }
};

/// How the values of one type are read, written and described. These are plain functions, so that each of the many
/// requests adds little code to the program.
struct value_form {
  void (*read)(const nlohmann::json& from, void* to, const field_reading& reading);
  nlohmann::json (*write)(void* from); ///< returns a discarded value for an empty std::optional
  nlohmann::json (*describe)();
};

template <class T>
const value_form& form_of();

struct field_list {
  std::vector<field_rule> rules;

  template <class T>
  field_rule& operator()(const char* key, T& value, const char* about = "") {
    return rules.emplace_back(field_rule{key, &value, &form_of<T>(), about});
  }
};

template <class T>
concept has_fields = requires(T& value, field_list& f) { value.fields(f); };

/// Where a value is in its message, and what was wrong so far.
struct field_reading {
  std::string& problems; ///< one on each line
  bool is_request;       ///< a reply may be of another release, so its keys may be unknown, missing or null
  const field_reading* parent = nullptr;
  std::string_view key = {}; ///< empty for an item of a list
  std::size_t index = 0;
  const field_rule* rule = nullptr;

  field_reading at(std::string_view member) const { return {problems, is_request, this, member, 0, rule}; }
  field_reading at(std::size_t item) const { return {problems, is_request, this, {}, item, rule}; }
  void problem(const std::string& what) const;

  /// Returns `fits`. If that is false, it adds a problem.
  bool expect(bool fits, const char* expected, const nlohmann::json& found) const;
};

namespace forms {

void read_fields(const nlohmann::json& from, const field_list& fields, const field_reading& reading);
nlohmann::json write_fields(const field_list& fields);
nlohmann::json describe_fields(const field_list& fields);
std::uint64_t read_unsigned(const nlohmann::json& from, std::uint64_t max, const field_reading& reading);

template <has_fields T>
field_list fields_of(T& value) {
  field_list f;
  f.rules.reserve(12); // one allocation for most structs; each call of a program makes four such lists
  value.fields(f);
  return f;
}

/// The forms of single values are in fields.cpp. A std::filesystem::path is a text that need not be UTF-8, and a
/// nlohmann::json is any value.
template <class T>
struct form {
  static_assert(std::is_same_v<T, bool> || std::is_same_v<T, std::int64_t> || std::is_same_v<T, double> ||
                    std::is_same_v<T, std::string> || std::is_same_v<T, std::filesystem::path> ||
                    std::is_same_v<T, bytes> || std::is_same_v<T, identity> || std::is_same_v<T, protocol_id> ||
                    std::is_same_v<T, trace_id> || std::is_same_v<T, nlohmann::json>,
                "the local sockets have no form for this type; give it a function `fields`");
  static void read(const nlohmann::json& from, void* to, const field_reading& reading);
  static nlohmann::json write(void* from);
  static nlohmann::json describe();
};

template <std::unsigned_integral T>
  requires(!std::is_same_v<T, bool>)
struct form<T> {
  static void read(const nlohmann::json& from, void* to, const field_reading& reading) {
    *static_cast<T*>(to) = static_cast<T>(read_unsigned(from, std::numeric_limits<T>::max(), reading));
  }
  static nlohmann::json write(void* from) { return std::uint64_t{*static_cast<T*>(from)}; }
  static nlohmann::json describe() { return form<std::int64_t>::describe(); }
};

template <has_fields T>
struct form<T> {
  static void read(const nlohmann::json& from, void* to, const field_reading& reading) {
    read_fields(from, fields_of(*static_cast<T*>(to)), reading);
  }
  static nlohmann::json write(void* from) { return write_fields(fields_of(*static_cast<T*>(from))); }
  static nlohmann::json describe() {
    T defaults{};
    return describe_fields(fields_of(defaults));
  }
};

template <class T>
struct form<std::optional<T>> {
  static void read(const nlohmann::json& from, void* to, const field_reading& reading) {
    if (!from.is_null()) form<T>::read(from, &static_cast<std::optional<T>*>(to)->emplace(T{}), reading);
  }
  static nlohmann::json write(void* from) {
    auto& value = *static_cast<std::optional<T>*>(from);
    return value ? form<T>::write(&*value) : nlohmann::json(nlohmann::json::value_t::discarded);
  }
  static nlohmann::json describe() { return form<T>::describe(); }
};

/// Returns the description of a list or a map.
nlohmann::json describe_container(const char* type, nlohmann::json items);

template <class T>
  requires(!std::is_same_v<T, std::byte>)
struct form<std::vector<T>> {
  static void read(const nlohmann::json& from, void* to, const field_reading& reading) {
    if (!reading.expect(from.is_array(), "a list", from)) return;
    auto& items = *static_cast<std::vector<T>*>(to);
    items.clear();
    for (std::size_t i = 0; i < from.size() && reading.problems.empty(); ++i)
      form<T>::read(from[i], &items.emplace_back(), reading.at(i));
  }
  static nlohmann::json write(void* from) {
    auto list = nlohmann::json::array();
    for (auto& item : *static_cast<std::vector<T>*>(from)) list.push_back(form<T>::write(&item));
    return list;
  }
  static nlohmann::json describe() { return describe_container("list", form<T>::describe()); }
};

template <class T, class Less>
struct form<std::map<std::string, T, Less>> {
  static void read(const nlohmann::json& from, void* to, const field_reading& reading) {
    if (!reading.expect(from.is_object(), "an object", from)) return;
    for (const auto& [key, value] : from.get_ref<const nlohmann::json::object_t&>())
      form<T>::read(value, &(*static_cast<std::map<std::string, T, Less>*>(to))[key], reading.at(key));
  }
  static nlohmann::json write(void* from) {
    auto object = nlohmann::json::object();
    for (auto& [key, item] : *static_cast<std::map<std::string, T, Less>*>(from)) object[key] = form<T>::write(&item);
    return object;
  }
  static nlohmann::json describe() { return describe_container("map", form<T>::describe()); }
};

} // namespace forms

template <class T>
const value_form& form_of() {
  static constexpr value_form all{forms::form<T>::read, forms::form<T>::write, forms::form<T>::describe};
  return all;
}

/// Returns a struct as a message, with all of its members.
template <has_fields T>
nlohmann::json message_of(const T& value) {
  return form_of<T>().write(const_cast<T*>(&value)); // `fields` also serves reading, but writing changes nothing
}

/// Reads a reply or a progress line. Members keep their defaults if their keys are missing. Error: `schema_mismatch`.
expected<unit> read_reply_into(const nlohmann::json& message, void* to, const value_form& form);

template <has_fields T>
expected<T> read_reply(const nlohmann::json& message) {
  T value{};
  HANSE_CHECK(read_reply_into(message, &value, form_of<T>()));
  return value;
}

/// Returns bytes as a value of a message.
nlohmann::json binary_of(byte_view data);

} // namespace hanse::app
