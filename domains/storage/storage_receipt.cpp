#include "hanse/domains/storage/storage_receipt.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

// A receipt is `[1, domain, storer, until, [name, …], signature]`. `domain` and `storer` are identities, the storer an
// individual. There are 1 to 64 names, strictly ascending. The signature (`bin 64`) is that of a single message over
// the BLAKE2b-256 of `hanse-storage-receipt-v1` and the array's bytes up to the signature. A node sends the root block
// of content last, so a receipt for the root means that the member has all of it. The exception is a node that takes
// over content: it stores only the root block at the member that it takes the content from, and records no replica for
// that.

namespace hanse {

namespace {

constexpr std::uint64_t receipt_version = 1;
constexpr std::string_view receipt_context =
    "hanse-storage-receipt-v1"; // no message begins like this, since messages are arrays

/// Everything except the signature, which is appended to the same array.
bytes signed_part(const storage_receipt& r) {
  msgpack_writer out;
  out.array(6);
  internal::write_values(out, receipt_version, r.domain, r.storer, r.until, r.blocks);
  return std::move(out).take();
}

digest hash_of(const storage_receipt& r) {
  return blake2b_256({as_byte_view(receipt_context), signed_part(r)});
}

} // namespace

storage_receipt sign_receipt(const key_pair& key, const identity& domain, time_ms until, std::vector<digest> blocks) {
  assert(!blocks.empty() && blocks.size() <= receipt_blocks_max);
  std::ranges::sort(blocks);
  blocks.erase(std::unique(blocks.begin(), blocks.end()), blocks.end());
  storage_receipt r{domain, key.identity(), until, std::move(blocks), {}};
  r.signature = sign_single(key, hash_of(r));
  return r;
}

bytes encode(const storage_receipt& r) {
  auto out = msgpack_writer::appending_to(signed_part(r));
  out.blob(r.signature);
  return std::move(out).take();
}

expected<storage_receipt> decode_receipt(byte_view wire) {
  msgpack_reader in{wire, receipt_size_max};
  storage_receipt r;
  internal::read_head(in, 6, receipt_version);
  internal::read_values(in, r.domain, r.storer, r.until, internal::list_of(r.blocks, receipt_blocks_max), r.signature);
  HANSE_CHECK(in.finish());
  if (r.blocks.empty()) return errc::bad_value;
  if (!internal::ascends(r.blocks)) return errc::not_canonical;
  if (r.storer.kind() != identity_kind::individual) return error{errc::bad_type, "a storer is a node"};
  if (!verify_single(r.storer, hash_of(r), r.signature)) return errc::bad_signature;
  return r;
}

} // namespace hanse
