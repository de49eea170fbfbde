// The bodies of messages, events and values: a number, and bytes that follow from it.
#pragma once

#include "hanse/protocols/wire/call_header.hpp"
#include "hanse/protocols/wire/codec.hpp"
#include "hanse/protocols/wire/envelope.hpp"

#include <algorithm>
#include <cstdint>

namespace hanse::sim {

/// Returns a body of at least 8 bytes that begins with `number`.
inline bytes body_of(std::uint64_t number, std::size_t size) {
  bytes out(std::max<std::size_t>(size, 8));
  for (std::size_t i = 0; i < out.size(); ++i) out[i] = static_cast<std::byte>(number >> (8 * (i % 8)) ^ i / 8);
  return out;
}

inline std::uint64_t number_in(byte_view body) {
  std::uint64_t out = 0;
  for (std::size_t i = 0; i < 8 && i < body.size(); ++i) out |= std::to_integer<std::uint64_t>(body[i]) << (8 * i);
  return out;
}

/// Returns whether `body_of` can have made this body in a run.
inline bool is_numbered(byte_view body) {
  const auto number = number_in(body);
  return number <= UINT32_MAX && std::ranges::equal(body, body_of(number, body.size()));
}

/// The hash by which the checkers recognise bodies.
inline std::uint64_t fingerprint(byte_view body) {
  return std::hash<std::string_view>{}(as_text(body));
}

/// The protocol of the engines of a run.
inline const protocol_id& workload_protocol() {
  static const protocol_id id{"hanse.unicast.test", 1, 0};
  return id;
}

/// Encodes a body as the one argument of a message to an engine.
inline shared_bytes as_argument(byte_view body) {
  msgpack_writer out;
  out.array(1);
  out.blob(body);
  return shared_bytes{std::move(out).take()};
}

/// Returns the number of a message between engines, or 0 for answers and all others.
inline std::uint64_t message_number(const envelope& m) {
  if (m.protocol.name != workload_protocol().name || m.in_reply_to) return 0;
  const auto [header, arguments] = split_call(m.body.view());
  msgpack_reader in{arguments};
  in.array_exactly(1);
  return number_in(in.blob(body_size_max));
}

} // namespace hanse::sim
