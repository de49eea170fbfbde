// The signed payload of a `data` frame: one message with its signature, or a batch of messages under one signature. A
// batch is signed by its only source, or by the node of all its sources. Layout: docs/reference/wire.md.
#pragma once

#include "hanse/crypto/sha256.hpp"
#include "hanse/crypto/signatures/signature.hpp"
#include "hanse/protocols/wire/burst.hpp"
#include "hanse/protocols/wire/delegation.hpp"

namespace hanse {

inline constexpr std::size_t payload_size_max = codec_size_max - 1024; ///< bytes; the frame takes the rest of 1 MiB
inline constexpr std::size_t payload_overhead_max = 144;               ///< bytes of a batch without its messages
inline constexpr std::size_t payload_overhead_per_message_max =
    2 + 5; ///< bytes that a batch adds to each message at most

/// A message that goes into a payload or, with a larger count, a burst (burst.hpp).
struct message_burst {
  const envelope* first;
  std::size_t count = 1;
  const key_pair* source_key = nullptr; ///< only `seal_as_node` needs it
};

/// What the signature of a batch covers. A message of a tree can be forwarded without the others. The numbers travel,
/// and 2 and 3 are retired.
enum class batch_form : std::uint8_t {
  tree = 1,         ///< the root of a hash tree (signature.hpp); all nodes read it
  whole = 7,        ///< one hash of all its bytes; the least work, but only the whole batch proves a message
  blake3_whole = 8, ///< the same with BLAKE3 in place of SHA-256; only for nodes that have it (blake3.hpp)
};

/// Returns the form that signs these messages fastest on a processor with or without SHA instructions, for a peer that
/// reads all forms up to `newest`.
batch_form fastest_form(batch_form newest, std::span<const message_burst> messages,
                        bool has_sha256 = has_sha256_instructions()) noexcept;

/// The hash of a message that signatures and proofs cover: over all bytes of its envelope.
digest message_hash(byte_view message) noexcept;

/// Encodes and signs 1 to batch_size_max messages as one payload. The source of each must be `key.identity()`. One
/// message gets a single signature, several get a batch signature. Precondition: with the overheads above, the messages
/// fit payload_size_max. `buffer` is reused as memory.
bytes seal(const key_pair& key, std::span<const message_burst> messages, random_source& random,
           batch_form form = batch_form::tree, bytes buffer = {});
bytes seal(const key_pair& key, std::span<const envelope* const> messages, random_source& random);

/// The same for messages of up to batch_sources_max sources: `node` signs the batch, which carries a delegation of each
/// other source. Preconditions: `form` is a whole one, and there is room for delegation_size_max bytes per source.
bytes seal_as_node(const key_pair& node, std::span<const message_burst> messages, delegation_cache& issued,
                   random_source& random, batch_form form = batch_form::whole, bytes buffer = {});

/// A payload with one message and a proof that can be verified on its own (for forwarding and composite sources).
bytes wrap(byte_view message, const message_signature& proof);

/// A message or burst within a payload. See docs/reference/wire.md.
struct unopened_burst {
  byte_view head; ///< sent once for all messages that share it; the whole message if it is the only one
  byte_view fields;
  message_id id = 0; ///< of the first
  byte_view bodies;  ///< binaries, one after the other
  std::size_t count = 1;
};

/// A payload that was read but not verified. Everything in it is only the peer's claim. Remember nothing of it before
/// `open`, or a forged payload could make this node refuse the real one.
struct unopened_batch {
  shared_bytes payload;               ///< contains the messages
  identity source;                    ///< the claimed signer
  std::vector<unopened_burst> bursts; ///< views into `payload`
  std::vector<digest> hashes;         ///< one for each message of a tree; `open` adds that of a lone one
  digest root; ///< identifies the payload, to detect replays: the hash of the only message, or of a batch's signature
  signed_batch batch; ///< salts and signature of a batch, without its root; only trees have salts
  /// The hash of the only message or of a whole batch, which `signature` covers. Empty for a tree.
  std::optional<digest> signed_hash;
  message_signature signature;
  std::vector<delegation> delegations = {}; ///< to the signer, ascending by engine

  bool is_alone() const noexcept { return bursts.size() == 1 && bursts[0].bodies.empty(); }
};

/// The content of a verified payload. Bodies are slices of it.
struct opened_batch : unopened_batch {
  std::vector<envelope> messages;
};

/// A received message or burst.
struct opened_burst {
  envelope message;
  std::size_t count = 1;
};

/// Reads structure, hashes and signer of a payload, but verifies nothing. The caller checks for duplicates between this
/// and `open`. Errors: those of msgpack_reader and decode_message_signature, `bad_version`, `too_long`, `bad_value`.
expected<unopened_batch> read_payload(const shared_bytes& payload);

/// Verifies the payload, with one signature verification for all messages and one for each delegation. Each message
/// must come from the signer, or be covered by a delegation to it. The caller must still refuse messages that have
/// expired. Errors: those of decode_envelope, `bad_signature`, `wrong_signer`, `too_long`, `threshold_not_met`, and the
/// other errors of `verify` (crypto/signatures/signature.hpp) for a proof that does not fit.
expected<opened_batch> open(unopened_batch&& payload);

/// The same, but keeps bursts together.
expected<std::vector<opened_burst>> open_bursts(const unopened_batch& payload);
expected<std::vector<opened_burst>> open_bursts(const unopened_batch& payload, delegation_cache& verified);

/// Decodes the envelopes of a payload whose signatures were verified in another way. Errors: as `open`.
expected<std::vector<opened_burst>> decode_bursts(const unopened_batch& payload);

/// Reads and opens a payload.
expected<opened_batch> open(const shared_bytes& payload);

/// Returns a payload with only message `index` and its proof, which anybody can verify. It reveals nothing of the other
/// messages except their number. A batch that is signed whole cannot be split, and is returned as it is.
/// Precondition: a valid index.
bytes payload_alone(const opened_batch& opened, std::size_t index);

} // namespace hanse
