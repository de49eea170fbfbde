// The messages between the nodes of a topic, except events: digests, wants and their answers, joining, forks. Canonical
// msgpack arrays that begin with kind and version. Layout: multicast_control.cpp.
#pragma once

#include "hanse/protocols/topics/topic_event.hpp"

#include <variant>

namespace hanse {

inline constexpr std::size_t digest_marks_max = 64;         ///< in one digest
inline constexpr std::size_t want_ranges_max = 16;          ///< in one want
inline constexpr std::size_t want_events_max = 256;         ///< over all ranges of one want
inline constexpr std::size_t join_marks_max = 1024;         ///< chains in one answer to a join
inline constexpr std::size_t join_history_max = 1024;       ///< events in one answer to a join
inline constexpr std::size_t answer_bytes_max = 700 * 1024; ///< bytes of the parcels in one answer

/// How far the sender has delivered these chains.
struct multicast_digest {
  std::vector<chain_mark> marks; ///< strictly ascending, at most digest_marks_max
};

/// Asks for these events.
struct multicast_want {
  std::vector<chain_range> ranges; ///< strictly ascending, 1..want_ranges_max
};

/// Answers a want: parcels, and the events that the sender does not have.
struct multicast_events {
  std::vector<shared_bytes> parcels;
  std::vector<chain_range> missing; ///< strictly ascending, at most want_events_max
};

/// Asks how far the chains are, and for at most `history` of the latest events.
struct multicast_join {
  std::uint32_t history = 0; ///< at most join_history_max
};

/// Answers a join. `settled` is false if the sender is still joining itself.
struct multicast_welcome {
  bool settled = false;
  std::vector<chain_mark> marks; ///< strictly ascending, at most join_marks_max
  std::vector<shared_bytes> parcels;
};

/// Says that a publisher has forked, with the bytes of a fork_proof.
struct multicast_fork_notice {
  bytes proof;
};

using multicast_control = std::variant<multicast_digest, multicast_want, multicast_events, multicast_join,
                                       multicast_welcome, multicast_fork_notice>;

bytes encode(const multicast_control& body);

/// Errors: those of msgpack_reader, `bad_type`, `bad_version`, `bad_value`, `not_canonical`. Parcels are copied out of
/// `wire`, but not decoded.
expected<multicast_control> decode_multicast_control(byte_view wire);

} // namespace hanse
