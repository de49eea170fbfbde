// hanse::errc as an error code enum of CAF, and the conversion of errors between CAF and the wire. An engine's own
// error code is sent as errc::engine_error, with its number and category name in the text.
#pragma once

#include "hanse/actors/base/messages.hpp"

#include <caf/error.hpp>
#include <caf/result.hpp>

namespace hanse {

/// CAF needs both functions for an enum of error codes.
bool from_string(compat::string_view_type text, errc& x);
bool from_integer(std::uint8_t number, errc& x);

template <class Inspector>
bool inspect(Inspector& f, errc& x) {
  if (f.has_human_readable_format()) {
    auto get = [&x] { return std::string{to_string(x)}; };
    auto set = [&x](const std::string& text) { return from_string({text.data(), text.size()}, x); };
    return f.apply(get, set);
  }
  auto get = [&x] { return static_cast<std::uint8_t>(x); };
  auto set = [&x](std::uint8_t number) { return from_integer(number, x); };
  return f.apply(get, set);
}

/// Converts an error. `none` becomes the empty caf::error.
caf::error to_caf(const error& e);

/// The result of a handler: the value or the error.
template <class T>
caf::result<T> answer_of(expected<T> done) {
  return done ? caf::result<T>{std::move(*done)} : caf::result<T>{to_caf(done.error())};
}
inline caf::result<void> answer_of(const expected<unit>& done) {
  return done ? caf::result<void>{} : caf::result<void>{to_caf(done.error())};
}

/// The error that a remote caller gets: the same caf::sec or exit reason as the engine's, if it was one, else
/// `errc::engine_error` with the category and number in its text.
caf::error to_caf(const fault_body& fault);

/// Converts a handler's error for the wire.
fault_body from_caf(const caf::error& e);

/// Returns the hanse error in `e`, or `engine_error` with CAF's text.
error to_hanse(const caf::error& e);

namespace internal {
/// The reason with which the actor of a closed engine ends. The router has removed the engine already.
inline caf::error closed_reason() {
  return to_caf(error{errc::engine_down, "the durable engine has left its node"});
}
inline bool is_closed_reason(const caf::error& why) {
  const auto ended = to_hanse(why);
  return ended.code == errc::engine_down && ended.detail == to_hanse(closed_reason()).detail;
}
} // namespace internal

} // namespace hanse
