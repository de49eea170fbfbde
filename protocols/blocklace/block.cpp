#include "hanse/protocols/blocklace/block.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

// A block is `[header bin ≤ 4096, signature bin 64, payload bin ≤ 65536]`. If compaction dropped the payload, its size
// (uint) takes its place.
//
// The header is an array of seven fields:
//
//   #  field            form                  rule
//   0  context          text                  `hanse-block-v1`
//   1  domain           bin 33                blocks of other domains are refused; they do not count as proof of a fork
//   2  creator          bin 33                an individual
//   3  seq              uint                  1, 2, … of this creator
//   4  own predecessor  nil / bin 32          nil iff seq is 1
//   5  pointers         array of ≤ 64 bin 32  strictly ascending, without the own predecessor
//   6  payload hash     bin 32                BLAKE2b-256 of the payload
//
// The *id* of a block is the BLAKE2b-256 of the header's bytes. The creator signs the id with a single signature.
// test/domains/vectors/blocklace.json has vectors.

namespace hanse {

bytes encode(const block_header& h) {
  return internal::encode_array(block_context, h.domain, h.creator, h.seq, h.self_prev, h.preds, h.payload_hash);
}

expected<block_header> decode_block_header(byte_view wire) {
  msgpack_reader in{wire, block_header_max};
  block_header h;
  const auto fields = in.array(codec_tokens_max);
  if (in.text(32) != block_context) in.fail(errc::bad_version);
  if (fields != 7) in.fail(errc::bad_value);
  internal::read_values(in, h.domain, h.creator, h.seq, h.self_prev, internal::list_of(h.preds, block_preds_max),
                        h.payload_hash);
  HANSE_CHECK(in.finish());
  if (h.creator.kind() != identity_kind::individual) return error{errc::bad_value, "a group creates no blocks"};
  if (h.seq == 0 || (h.seq == 1) != !h.self_prev) return error{errc::bad_value, "own predecessor does not fit the seq"};
  if (!internal::ascends(h.preds)) return error{errc::bad_value, "pointers do not ascend"};
  if (h.self_prev && std::ranges::binary_search(h.preds, *h.self_prev))
    return error{errc::bad_value, "own predecessor twice"};
  return h;
}

block make_block(const key_pair& creator, block_header header, byte_view payload) {
  assert(payload.size() <= block_payload_max && header.preds.size() <= block_preds_max);
  header.creator = creator.identity();
  header.payload_hash = blake2b_256(payload);
  const auto data = encode(header);
  auto made = decode_block(shared_bytes{internal::encode_array(data, sign_single(creator, id_of(data)), payload)});
  assert(made);
  return *std::move(made);
}

bytes strip_payload(const block& b) {
  return internal::encode_array(b.header_bytes, b.signature, b.size - b.header_bytes.size());
}

expected<block> decode_block(shared_bytes wire) {
  msgpack_reader in{wire.view(), block_size_max};
  block b;
  in.array_exactly(3);
  internal::read_values(in, internal::field(b.header_bytes, block_header_max), b.signature);
  b.bare = in.good() && in.peek() != token_kind::blob;
  if (!b.bare) b.payload = in.blob(block_payload_max);
  b.size = b.header_bytes.size() + b.payload.size();
  if (b.bare && !in.nil()) b.size += in.unsigned_integer(block_payload_max); // Hanse 0.1 did not keep the size
  HANSE_CHECK(in.finish());
  HANSE_TRY(auto header, decode_block_header(b.header_bytes));
  b.header = std::move(header);
  if (!b.bare && blake2b_256(b.payload) != b.header.payload_hash)
    return error{errc::bad_checksum, "another payload than the header's"};
  b.id = id_of(b.header_bytes);
  b.wire = std::move(wire);
  return b;
}

bool verify_signature(const block& b) noexcept {
  return verify_single(b.header.creator, b.id, b.signature);
}

} // namespace hanse
