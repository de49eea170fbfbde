// The first and the last frame of a link, hello (which protocols a node speaks) and bye (why the link ends), and pings.
// The session's handshake comes first. Layout: docs/reference/wire.md "Frames and links".
#pragma once

#include "hanse/protocols/routing/advert.hpp"
#include "hanse/protocols/wire/envelope.hpp"

namespace hanse {

inline constexpr std::uint16_t hello_version = 1;
inline constexpr std::size_t bye_text_max = 256; ///< bytes; longer texts are cut
inline constexpr std::string_view link_protocol_name = "link";

/// The link protocol of this build. Version 1.3 is retired: it stood for a form of batches that this node does not
/// read.
inline const protocol_id link_protocol{std::string{link_protocol_name}, 1, 2};

/// A node lists this in its hello if it reads batch_form::whole.
inline const protocol_id whole_batches_protocol{"whole-batches", 1, 0};

/// A node lists this in its hello if it also reads batch_form::blake3_whole.
inline const protocol_id blake3_protocol{"blake3", 2, 0};

/// A node lists this in its hello if it reads the payloads of unsigned_batch.hpp.
inline const protocol_id inner_proofs_protocol{"inner-proofs", 1, 0};

/// A node lists this in its hello if it reads whole batches with delegations (delegation.hpp).
inline const protocol_id delegations_protocol{"delegations", 1, 0};

/// A node lists this in its hello if it holds reliable messages up to stream_flight_max ahead.
inline const protocol_id wide_streams_protocol{"wide-streams", 1, 0};

namespace internal {

/// A node lists this in its hello if it can hand a relayed link over to a direct one.
inline const protocol_id handover_protocol{"handover", 1, 0};

/// The dialling side lists this in the hello of a link that goes through a relay.
inline const protocol_id relayed_protocol{"relayed", 1, 0};

/// The dialling side lists this in the hello of a direct link that takes over from a relayed one.
inline const protocol_id takes_over_protocol{"takes-over", 1, 0};

/// In a handover, each side sends this ping after its last message on the relayed link.
inline constexpr std::uint64_t last_message_ping = UINT64_MAX;

} // namespace internal

/// The first message of each side.
struct hello {
  std::vector<protocol_id> protocols; ///< link protocols it speaks, at most protocol_count_max
  bytes advert;                       ///< its signed node advert, or empty
  std::uint64_t id_floor = 0;         ///< it refuses message ids up to this one (replay protection)
  std::uint64_t life = 0;             ///< a random number that changes when the node restarts
  friend bool operator==(const hello&, const hello&) = default;
};

bytes encode(const hello& h);

/// Returns the link protocol that both sides speak. Errors: those of `negotiate`, and `unsupported_version` if the
/// peer's is older than `link_protocol`.
expected<protocol_id> agree_on_link(const hello& ours, const hello& theirs);

/// Errors: those of msgpack_reader, `too_long` (hello_size_max), `bad_version`.
expected<hello> decode_hello(byte_view wire);

using ping_bytes = std::array<std::byte, 8>;

/// Big-endian numbers. A ping is the sender's clock and some random bits, so that a peer cannot answer before it
/// arrives. The pong repeats it, and adds its own sender's clock.
inline constexpr int ping_random_bits = 20;
ping_bytes encode_ping(std::uint64_t number);
std::uint64_t decode_ping(byte_view data);

/// Why a side ends the link.
struct bye {
  errc code = errc::link_closed;
  std::string text; ///< printable ASCII
};

/// The payload of a bye frame.
bytes encode_bye(const error& why);

/// A code that this build does not know, or `none`, reads as `link_closed`. Unprintable characters become '?'.
/// Errors: those of msgpack_reader.
expected<bye> decode_bye(byte_view wire);

} // namespace hanse
