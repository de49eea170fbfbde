// The bodies of messages, events and values: a number, and bytes that follow from it. Internal to the simulator.
#pragma once

#include "hanse/protocols/routing/advert.hpp"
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

/// The hash by which the checkers recognise bodies.
inline std::uint64_t fingerprint(byte_view body) {
  return std::hash<std::string_view>{}(as_text(body));
}

/// The protocol of simulated engines.
inline const protocol_id& sim_protocol() {
  static const protocol_id id{"hanse.unicast.test", 1, 0};
  return id;
}

/// Packs adverts into the payloads of as few adverts frames as possible.
inline std::vector<bytes> advert_frames(const std::vector<bytes>& wires) {
  std::vector<bytes> frames;
  for (auto rest = std::span{wires}; !rest.empty();) {
    const auto part = rest.first(std::min(adverts_in_frame_max, rest.size()));
    frames.push_back(encode_adverts(part));
    rest = rest.subspan(part.size());
  }
  return frames;
}

/// Returns the number of a message between engines, or 0 for all others.
inline std::uint64_t message_number(const envelope& m) {
  return m.protocol.name == sim_protocol().name ? number_in(m.body.view()) : 0;
}

} // namespace hanse::sim
