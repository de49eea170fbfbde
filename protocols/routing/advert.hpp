// Signed and versioned adverts, which bind addresses of different layers to each other, and tickets. advert_store.hpp
// keeps them. Layout: docs/reference/wire.md.
#pragma once

#include "hanse/crypto/signatures/signature.hpp"
#include "hanse/protocols/wire/codec.hpp"
#include "hanse/protocols/wire/protocol_id.hpp"

#include <algorithm>
#include <compare>

namespace hanse {

inline constexpr std::size_t advert_size_max = 4096; ///< bytes, signature included; fits a frame before authentication
inline constexpr std::size_t advert_addresses_max = 8;
inline constexpr std::size_t transport_address_size_max = 256; ///< bytes of one address
inline constexpr std::size_t advert_name_size_max = 64;        ///< bytes
inline constexpr std::size_t ticket_size_max = 8192;           ///< characters
inline constexpr std::string_view ticket_prefix = "hticket";

struct weighted_address {
  std::string address;      ///< "tls://host:port", "unix:///path", …; see transport/pool/address.hpp
  std::uint16_t weight = 1; ///< larger is preferred
  friend bool operator==(const weighted_address&, const weighted_address&) = default;
};

/// How far a version may be ahead of the receiver's clock. Later versions are refused, because nothing could replace
/// them. A node whose clock was further ahead starts again with a lower version when its clock is right.
inline constexpr std::uint64_t advert_ahead_max_ms = 24 * 3600 * 1000;

/// The version after `last` at the time `now_ms`. It is higher than `last` even if the clock was set back, unless
/// `last` is so far ahead that no node has accepted it.
constexpr std::uint64_t next_advert_version(std::uint64_t last, std::uint64_t now_ms) noexcept {
  return last > now_ms + advert_ahead_max_ms ? now_ms : internal::rising_number::after(last, now_ms);
}

/// Binds a node to its transport addresses; signed by the node.
struct node_advert {
  identity node;
  std::uint64_t version = 0; ///< highest wins; nodes use milliseconds since the epoch, or the last version + 1
  std::vector<weighted_address> addresses;
  std::vector<protocol_id> protocols; ///< that the node itself speaks
  std::string name;                   ///< shown to people, at most 64 bytes, never trusted
  friend bool operator==(const node_advert&, const node_advert&) = default;
};

/// Binds an engine to the node that hosts it; signed by the engine.
struct engine_advert {
  identity engine;
  identity node;
  std::uint64_t version = 0; ///< highest wins within a generation, which lets an engine move
  std::vector<protocol_id> protocols;
  std::string name; ///< shown to people, at most 64 bytes, never trusted
  friend bool operator==(const engine_advert&, const engine_advert&) = default;
};

inline constexpr std::uint32_t first_generation = 100; ///< of data that was never moved or restored

/// The last protocol in the advert of a durable engine. Its version carries the engine's generation, which grows
/// whenever the engine starts from moved or restored data. A stored advert of 0.3 has generation 0: unknown.
protocol_id durable_protocol(std::uint32_t generation);
std::uint32_t generation_of(const engine_advert& advert); ///< 0 also if the engine is not durable, or has ended

/// Orders two generations. They are equal if one is unknown.
constexpr std::strong_ordering compare_generations(std::uint32_t a, std::uint32_t b) noexcept {
  return a == 0 || b == 0 ? std::strong_ordering::equal : a <=> b;
}

/// Orders two adverts of an engine by generation. Twins may sign the same version; then their nodes decide, so that all
/// peers keep the same advert. If the result is `equal`, the version decides.
std::strong_ordering compare_copies(const engine_advert& a, const engine_advert& b);

namespace internal {

/// The time of a node from one restore to the next. A node that was restored names it among the protocols of its advert
/// and its hellos. Of two incarnations, the one with the higher id replaces the other; see fencing.hpp.
struct incarnation {
  static constexpr int random_bits = 20;

  std::uint64_t id = 0;       ///< the milliseconds of its beginning, and random bits; 0: it was never restored
  std::uint16_t restores = 0; ///< that its data has been through
  bool is_new = false;        ///< it begins with this start; not sent

  std::uint64_t began_ms() const noexcept { return id >> random_bits; }
  incarnation next(std::uint64_t now_ms, std::uint64_t random) const noexcept;

  /// Puts it among the protocols, in place of another one. Does nothing if the id is 0 or the list is full.
  void add_to(std::vector<protocol_id>& protocols) const;
  static incarnation in(const std::vector<protocol_id>& protocols);
};

} // namespace internal

/// An advert with its signed bytes, which are stored and passed on.
template <class Advert>
struct signed_advert {
  Advert value;
  bytes wire; ///< payload and signature, at most advert_size_max
};
using signed_node_advert = signed_advert<node_advert>;
using signed_engine_advert = signed_advert<engine_advert>;

/// Checks the fields of an advert before it is signed, for example from a configuration. A decoder has the same rules:
/// identities are set, an address has 1 to 256 printable ASCII characters without spaces, counts and sizes are within
/// their limits, the version is at most wire_number_max, and the name is UTF-8 without control characters.
/// Errors: `bad_value`, `too_long` (also if the advert with a single signature would exceed advert_size_max).
expected<unit> check(const node_advert& advert);
expected<unit> check(const engine_advert& advert);

/// Signs. Precondition: key.identity() is the advertised identity; `check(advert)`.
signed_node_advert sign(const node_advert& advert, const key_pair& key);
signed_engine_advert sign(const engine_advert& advert, const key_pair& key);

/// Decodes and verifies an advert strictly, including its keys and addresses. An engine may be composite and then has a
/// composite signature. A node is an individual, because its key is in its certificate.
/// Errors: those of msgpack_reader, `bad_version`, `bad_value`, `weak_key`, `bad_signature`, `bad_type`, and those of a
/// signature's form and of verify (crypto/signatures/signature.hpp).
expected<signed_node_advert> decode_node_advert(byte_view wire);
expected<signed_engine_advert> decode_engine_advert(byte_view wire);

/// What an advert says of itself, before its keys and its signature are checked.
struct advert_claim {
  bool is_engine = false;
  identity subject;
  std::uint64_t version = 0;
  std::uint32_t generation = 0;
  identity node; ///< of an engine
};

/// Empty if `wire` is no advert.
std::optional<advert_claim> read_claim(byte_view wire);

/// Returns the name in a node's advert without verifying anything, or nothing if `wire` is no such advert.
std::string_view claimed_name(byte_view wire);

/// For a composite engine: the hash that its members sign (sign_member), and the advert with their combined signature.
/// Preconditions: `check(advert)`, and the result is within advert_size_max.
digest hash_to_sign(const engine_advert& advert);
signed_engine_advert attach(const engine_advert& advert, const message_signature& signature);

inline constexpr std::size_t adverts_in_frame_max = 128; ///< 512 KiB of adverts at most

/// The payload of an adverts frame: an array of 1..adverts_in_frame_max signed adverts.
bytes encode_adverts(std::span<const bytes> wires);

/// Errors: those of msgpack_reader. Does not decode the adverts themselves.
expected<std::vector<bytes>> decode_adverts(byte_view payload);

/// A node advert as text to paste: bech32m with the prefix `hticket`.
std::string to_ticket(const signed_node_advert& advert);

/// Reads and verifies a ticket, which may also be all upper case (QR codes).
/// Errors: `bad_checksum`, `bad_value`, `too_long`, `not_canonical` and those of decode_node_advert.
expected<signed_node_advert> parse_ticket(std::string_view text);

} // namespace hanse
