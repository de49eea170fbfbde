// A field of an engine's event; see engine_context::event.
#pragma once

#include "hanse/crypto/identity.hpp"

#include <caf/inspector_access.hpp>
#include <caf/save_inspector_base.hpp>

#include <array>
#include <charconv>
#include <ranges>
#include <string>
#include <utility>

namespace hanse {
namespace internal {

template <class Number>
std::string shortest_text(Number x) {
  std::array<char, 64> text{};
  return {text.data(), std::to_chars(text.data(), text.data() + text.size(), x).ptr};
}

/// Writes lists and structs as Python writes lists and dicts, so that a check in Python gets them as such.
class literal_writer : public caf::save_inspector_base<literal_writer> {
public:
  std::string text;

  static constexpr bool has_human_readable_format() { return true; }

  bool begin_object(auto&&...) { return open('{'); }
  bool end_object() { return close('}'); }
  bool begin_field(auto name) { return value(std::string{name.data(), name.size()}) && end_key(); }
  bool begin_field(auto name, bool is_present, auto&&...) { return begin_field(name) && (is_present || put("None")); }
  bool begin_field(auto name, caf::span<const caf::type_id_t>, std::size_t) { return begin_field(name); }
  bool end_field() { return true; }
  bool begin_tuple(std::size_t) { return open('['); }
  bool end_tuple() { return close(']'); }
  bool begin_sequence(std::size_t) { return open('['); }
  bool end_sequence() { return close(']'); }
  bool begin_associative_array(std::size_t) { return open('{'); }
  bool end_associative_array() { return close('}'); }
  bool begin_key_value_pair() { return is_key_ = true; }
  bool end_key_value_pair() { return true; }

  bool builtin_inspect(const identity& x) { return value(to_short_string(x)); }
  bool value(bool x) { return put(x ? "True" : "False"); }
  template <class T>
    requires std::is_arithmetic_v<T> || std::is_enum_v<T>
  bool value(T x) {
    if constexpr (std::is_enum_v<T>)
      return put(shortest_text(std::to_underlying(x)));
    else if (auto number = shortest_text(x); std::is_floating_point_v<T> && number.find_first_of(".en") == number.npos)
      return put(number + ".0");
    else
      return put(number);
  }
  template <std::ranges::sized_range Text>
  bool value(const Text& x) {
    const std::string_view all{reinterpret_cast<const char*>(std::ranges::data(x)), std::ranges::size(x)};
    if (!std::is_same_v<std::ranges::range_value_t<Text>, char>) return put("'0x" + to_hex(as_byte_view(all)) + '\'');
    const char quote = all.contains('\'') && !all.contains('"') ? '"' : '\'';
    std::string quoted{quote};
    for (const char c : all)
      quoted += c == '\n' ? "\\n" : c == quote || c == '\\' ? std::string{'\\', c} : std::string{c};
    return put(quoted + quote);
  }

private:
  bool put(std::string_view word) {
    text.append(std::exchange(separator_, ", ")).append(word);
    return !std::exchange(is_key_, false) || end_key();
  }
  bool end_key() {
    separator_ = ": ";
    return true;
  }
  bool open(char bracket) {
    text.append(std::exchange(separator_, "")) += bracket;
    return true;
  }
  bool close(char bracket) {
    text += bracket;
    separator_ = ", ";
    return true;
  }

  const char* separator_ = "";
  bool is_key_ = false;
};

} // namespace internal

/// A name with a text, a truth value, a number or an identity, or with a list, a map or a struct of these.
struct event_field {
  template <class T>
  event_field(std::string key, const T& x) : name(std::move(key)) {
    if constexpr (std::is_same_v<T, bool>) {
      value = x ? "true" : "false";
    } else if constexpr (std::is_arithmetic_v<T>) {
      value = internal::shortest_text(x);
    } else if constexpr (std::is_same_v<T, identity>) {
      value = to_short_string(x);
    } else if constexpr (std::is_convertible_v<const T&, std::string_view>) {
      value = std::string_view{x};
    } else {
      internal::literal_writer writer;
      value = writer.apply(x) ? std::move(writer.text) : "None";
    }
  }

  std::string name, value;
};

} // namespace hanse
