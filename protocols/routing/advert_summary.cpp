#include "hanse/protocols/routing/advert_summary.hpp"

#include "hanse/crypto/hash.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

// A node sends only its own adverts unasked, and passes on those that it learns later. To get the other adverts, a peer
// puts a summary, `["advert-summary", 1, bin 512]`, into an adverts frame, as bin like an advert. If the node has
// adverts of others in buckets that differ, it answers with its own and these, 1024 at most. So 512 zero bytes ask for
// all. A node ends its first adverts on a link with a summary, which a peer may ignore. A node of a large network may
// answer with fewer adverts, or none.
//
// The 512 bytes are 64 sums of 8 bytes, one for each bucket of adverts. An advert's bucket is the second byte of the
// advertised identity modulo 64. A sum is the XOR of one value for each advert in the bucket: the first 8 bytes of the
// BLAKE2b-256 of `the identity's 33 bytes ‖ the advert's version as a msgpack integer`.

namespace hanse {

namespace {

constexpr std::string_view summary_kind = "advert-summary";
constexpr std::uint64_t summary_version = 1;

std::uint64_t read_sum(byte_view data) noexcept { // big-endian
  std::uint64_t sum = 0;
  for (const auto b : data.first(sizeof sum)) sum = sum << 8 | std::to_integer<std::uint64_t>(b);
  return sum;
}

} // namespace

std::size_t advert_summary::part_of(const identity& subject) noexcept {
  return std::to_integer<std::size_t>(subject.bytes()[0]) % parts; // a key or a hash: well spread
}

void advert_summary::toggle(const identity& subject, std::uint64_t version) {
  msgpack_writer number;
  number.unsigned_integer(version);
  sums_[part_of(subject)] ^= read_sum(blake2b_256({subject.wire(), number.view()}).view());
}

bytes advert_summary::encode() const {
  bytes sums;
  sums.reserve(parts * sizeof(std::uint64_t));
  for (const auto sum : sums_)
    for (int shift = 56; shift >= 0; shift -= 8) sums.push_back(static_cast<std::byte>(sum >> shift));
  return internal::encode_array(summary_kind, summary_version, sums);
}

expected<advert_summary> advert_summary::decode(byte_view wire) {
  msgpack_reader in{wire, advert_size_max};
  if (in.array(3) != 3 || in.text(summary_kind.size()) != summary_kind) in.fail(errc::bad_type);
  if (in.unsigned_integer() != summary_version) in.fail(errc::bad_version);
  const auto sums = in.blob_exactly(parts * sizeof(std::uint64_t));
  HANSE_CHECK(in.finish());
  advert_summary summary;
  for (std::size_t i = 0; i < parts; ++i) summary.sums_[i] = read_sum(sums.subspan(i * sizeof(std::uint64_t)));
  return summary;
}

} // namespace hanse
