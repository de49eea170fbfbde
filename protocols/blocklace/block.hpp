// A block of a blocklace: header, signature and payload, and their bytes and ids.
// lace_graph.hpp has the rules between blocks; blocklace.hpp decides which are accepted. Layout: block.cpp.
// Source: Almeida & Shapiro, "The Blocklace" (arXiv 2402.08068).
#pragma once

#include "hanse/crypto/signatures/signature.hpp"
#include "hanse/protocols/wire/codec.hpp"
#include "hanse/protocols/wire/shared_bytes.hpp"

namespace hanse {

/// The name of a block: BLAKE2b-256 of its header's bytes.
using block_id = digest;

inline constexpr std::string_view block_context =
    "hanse-block-v1";                              ///< begins every header, so that nothing else hashes to a block id
inline constexpr std::size_t block_preds_max = 64; ///< without the own predecessor
inline constexpr std::size_t block_payload_max = 64 * 1024; ///< bytes; enough for the largest DomainAdvert
inline constexpr std::size_t block_header_max = 4096;       ///< bytes; 64 pointers take 2176 of them
inline constexpr std::size_t block_size_max = block_payload_max + block_header_max + 128;

/// What the creator signs. The id is a hash over all these fields.
struct block_header {
  identity domain;                   ///< a block is valid in one domain only
  identity creator;                  ///< an individual
  std::uint64_t seq = 0;             ///< 1, 2, … for each creator
  std::optional<block_id> self_prev; ///< the creator's previous block; none if and only if seq is 1
  std::vector<block_id> preds;       ///< other blocks, strictly ascending, without self_prev
  digest payload_hash;               ///< BLAKE2b-256 of the payload

  friend bool operator==(const block_header&, const block_header&) = default;
};

bytes encode(const block_header& header);

/// Errors: those of msgpack_reader, `bad_version` (context), `bad_value` (seq, self_prev, a group as creator, order of
/// the pointers). verify_signature checks the creator's key.
expected<block_header> decode_block_header(byte_view wire);

inline block_id id_of(byte_view header_bytes) noexcept {
  return blake2b_256(header_bytes);
}

/// A block and its bytes.
struct block {
  block_id id;
  block_header header;
  signature_bytes signature{};
  shared_bytes wire;      ///< `[header bin, signature bin 64, payload bin]`
  byte_view header_bytes; ///< within wire
  byte_view payload;      ///< within wire; empty if bare
  bool bare = false;      ///< compaction dropped the payload; only its size is left
  std::size_t size = 0;   ///< of header and payload, even if that was dropped
};

/// Signs a new block. Preconditions: the bounds above, preds strictly ascending.
block make_block(const key_pair& creator, block_header header, byte_view payload);

/// The bytes of the block without its payload.
bytes strip_payload(const block& b);

/// Decodes a block, and checks its sizes and the hash of its payload, but not its signature. Errors: those of
/// msgpack_reader and decode_block_header, `bad_checksum` (not the payload of this header).
expected<block> decode_block(shared_bytes wire);

/// Whether the creator signed the header.
bool verify_signature(const block& b) noexcept;

} // namespace hanse
