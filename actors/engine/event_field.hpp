// A field of an engine's event; see engine_context::event.
#pragma once

#include "hanse/crypto/identity.hpp"

#include <array>
#include <charconv>
#include <string>

namespace hanse {

/// A name with a text, a truth value, a number or an identity.
struct event_field {
  template <class T>
  event_field(std::string key, const T& x) : name(std::move(key)) {
    if constexpr (std::is_same_v<T, bool>) {
      value = x ? "true" : "false";
    } else if constexpr (std::is_arithmetic_v<T>) {
      std::array<char, 64> text{};
      value.assign(text.data(), std::to_chars(text.data(), text.data() + text.size(), x).ptr);
    } else if constexpr (std::is_same_v<T, identity>) {
      value = to_short_string(x);
    } else {
      value = std::string_view{x};
    }
  }

  std::string name, value;
};

} // namespace hanse
