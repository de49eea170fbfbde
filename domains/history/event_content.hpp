// Events with a body that is too large for an event. The body is stored as content of the domain
// (docs/reference/content.md), and the event contains its capability. Layout: protocols/topics/topic_event.cpp.
#pragma once

#include "hanse/domains/content/eris.hpp"

namespace hanse {

inline constexpr std::byte event_content_mark{0xc1}; ///< no msgpack value begins with this byte
inline constexpr std::byte event_content_version{1};
inline constexpr std::size_t event_content_max = 4 * 1024 * 1024; ///< bytes of such a body

/// Returns 68 bytes.
inline bytes encode_event_content(const eris_capability& c) {
  bytes body{event_content_mark, event_content_version};
  append(body, encode(c));
  return body;
}

inline bool is_event_content(byte_view body) noexcept {
  return !body.empty() && body.front() == event_content_mark;
}

/// Errors: `bad_version`, those of decode_eris_capability.
inline expected<eris_capability> decode_event_content(byte_view body) {
  if (body.size() < 2 || body[1] != event_content_version) return errc::bad_version;
  return decode_eris_capability(body.subspan(2));
}

} // namespace hanse
