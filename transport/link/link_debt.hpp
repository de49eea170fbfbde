// Decides how fast a link is read. A peer pays with time for input that honest nodes send rarely. It may owe an
// allowance; above that, its link is not read until it has paid. Messages that are delivered cost nothing.
#pragma once

#include "hanse/protocols/wire/envelope.hpp"

namespace hanse {

/// Lets a peer send 15,000 adverts at once. Honest nodes need this to pass on adverts with which others flooded them.
inline constexpr std::uint32_t link_allowance_ms = 30'000;
/// A stranger begins with this much of it, and earns the rest with time. Larger: a flood gains more by reconnecting.
inline constexpr std::uint32_t first_allowance_ms = 200;
inline constexpr std::uint32_t advert_cost_ms = 2;    ///< larger: fewer adverts a second are accepted from one node
inline constexpr std::uint32_t refusal_cost_ms = 100; ///< for a payload that is forged, malformed or repeated
inline constexpr std::uint32_t stray_cost_ms = 1;     ///< for a stranger's message to a destination that is not here

/// What a message of `size` bytes costs that stores so many blocks. Honest blocks have at least 1 KiB and cost nothing.
std::uint32_t tiny_blocks_cost_ms(std::uint64_t blocks, std::size_t size);

class link_debt {
public:
  /// The account of an established peer.
  link_debt() = default;
  /// The account of a stranger that connects `now`.
  explicit link_debt(time_ms now) : paid_at_(now + link_allowance_ms - first_allowance_ms) {}

  void add(std::uint64_t cost_ms, time_ms now);

  /// How long the link must not be read.
  time_ms pause_ms(time_ms now) const;

  /// How many bytes may be read at once. Reads are small if they contain many signatures, or if the peer owes much, so
  /// that other links soon get their turn.
  std::size_t read_max(time_ms now) const;

  /// Reports that a read of `size` bytes has completed so many payloads.
  void note_read(std::size_t size, std::size_t payloads);

private:
  time_ms paid_at_ = 0;
  std::size_t read_size_ = 0;
};

} // namespace hanse
