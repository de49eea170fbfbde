// Rendezvous hashing, which gives all callers the same order of a domain's members for one routing key (Thaler and
// Ravishankar, "Using name-based mappings to increase hit rates", 1998).
#pragma once

#include "hanse/crypto/identity.hpp"

namespace hanse {

/// Makes a value for routing_preferences::key from a text, by FNV-1a.
constexpr std::uint64_t routing_key(std::string_view text) noexcept {
  std::uint64_t hash = 0xcbf29ce484222325U;
  for (const char c : text) hash = (hash ^ static_cast<unsigned char>(c)) * 0x100000001b3U;
  return hash;
}

/// The member with the lowest rank gets the messages with this key. Nodes of all releases must agree on it.
inline std::uint64_t key_rank(std::uint64_t key, const identity& member) noexcept {
  auto x = routing_key(as_text(member.wire())) + key * 0x9e3779b97f4a7c15U; // a step of SplitMix64
  x = (x ^ (x >> 30)) * 0xbf58476d1ce4e5b9U;
  x = (x ^ (x >> 27)) * 0x94d049bb133111ebU;
  return x ^ (x >> 31);
}

} // namespace hanse
