// The codec of bundles and of the names of their files.
#include "hanse/transport/carriers/spool.hpp"

#include "hanse/crypto/encryption/sealed_box.hpp"
#include "hanse/crypto/signatures/signature.hpp"
#include "hanse/protocols/routing/advert.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <charconv>

// A bundle has two parts:
//
//   bytes  field
//   5      `HNSB`, version 2
//   rest   a sealed box of libsodium (`crypto_box_seal`) for the recipient's key, converted to X25519
//
// The box contains `[fields, signature 64]` in canonical msgpack, and fields are `[sender 33, recipient 33, created ms,
// expires ms, [advert, …], payload]`. The sending node signs the BLAKE2b-256 of `hanse-bundle-v1` and the fields, like
// the hash of a single message.
//
// - The adverts (at most 64 and 16 KiB) are those that the recipient needs to check and answer the messages: of the
//   sender and its engines.
// - The payload is the signed payload that a link would carry, so engines' messages keep their own signatures.

namespace hanse {

namespace {

constexpr std::string_view bundle_magic = "HNSB\x02"; // the last byte is the version
/// Prefix of the fields in the hash that is signed. It separates signatures of bundles from signatures of messages,
/// which begin with an array and never with a letter.
constexpr std::string_view bundle_context = "hanse-bundle-v1";
constexpr std::string_view suffix = ".bundle";
constexpr std::size_t expiry_digits = 11; // 2^44 ms: until the year 2527

digest hash_of(byte_view fields) {
  return blake2b_256({as_byte_view(bundle_context), fields});
}

expected<unit> check_adverts(const std::vector<bytes>& adverts) {
  std::size_t bytes = 0;
  for (const auto& a : adverts) bytes += a.size();
  if (adverts.size() > bundle_adverts_max || bytes > bundle_adverts_bytes_max) return error{errc::too_long, "adverts"};
  return ok();
}

expected<bundle> read_fields(byte_view fields) {
  msgpack_reader in{fields};
  bundle b;
  internal::read_array(in, internal::field(b.sender, internal::decode_node),
                       internal::field(b.recipient, internal::decode_node), b.created_ms, b.expires_ms,
                       internal::list_of(b.adverts, bundle_adverts_max, advert_size_max),
                       internal::field(b.payload, bundle_payload_max));
  HANSE_CHECK(in.finish());
  HANSE_CHECK(check_adverts(b.adverts));
  if (b.payload.empty() || b.expires_ms <= b.created_ms || b.expires_ms - b.created_ms > bundle_life_max_ms)
    return error{errc::bad_value, "bundle"};
  return b;
}

} // namespace

std::string to_string(const bundle_name& name) {
  char hex[17];
  std::snprintf(hex, sizeof hex, "%011llx", static_cast<unsigned long long>(name.expires_ms));
  return to_string(name.recipient) + "." + hex + "." + to_hex(name.file.view()) + std::string{suffix};
}

expected<bundle_name> parse_bundle_name(std::string_view text) {
  const auto first = text.find('.');
  if (first == std::string_view::npos || text.size() != first + 1 + expiry_digits + 1 + 64 + suffix.size() ||
      !text.ends_with(suffix))
    return error{errc::bad_value, "not the name of a bundle"};
  bundle_name out;
  HANSE_TRY(out.recipient, identity::parse(text.substr(0, first)));
  const auto expiry = text.substr(first + 1, expiry_digits);
  const auto [end, ec] = std::from_chars(expiry.data(), expiry.data() + expiry.size(), out.expires_ms, 16);
  HANSE_TRY(const auto hash, from_hex(text.substr(first + 1 + expiry_digits + 1, 64)));
  std::copy(hash.begin(), hash.end(), out.file.bytes.begin());
  if (ec != std::errc{} || end != expiry.data() + expiry.size() || to_string(out) != text)
    return error{errc::bad_value, "not the name of a bundle"};
  return out;
}

expected<bundle_file> make_bundle(const key_pair& sender, const identity& recipient, byte_view payload, time_ms now,
                                  time_ms life_ms, random_source& random, const std::vector<bytes>& adverts) {
  if (payload.size() > bundle_payload_max) return errc::too_long;
  HANSE_CHECK(check_adverts(adverts));
  if (payload.empty() || life_ms == 0 || life_ms > bundle_life_max_ms) return errc::bad_value;
  const auto fields = internal::encode_array(sender.identity(), recipient, now, now + life_ms, adverts, payload);
  const auto plain = internal::encode_array(fields, sign_single(sender, hash_of(fields)));
  HANSE_TRY(const auto box, seal(recipient, plain, random));
  bundle_file file;
  file.bytes = to_bytes(bundle_magic);
  append(file.bytes, box);
  file.name = {recipient, now + life_ms, blake2b_256(file.bytes)};
  return file;
}

expected<bundle> open_bundle(const key_pair& recipient, byte_view data) {
  if (data.size() > bundle_size_max) return errc::too_long;
  if (data.size() < bundle_magic.size()) return errc::truncated;
  if (!equal(data.first(bundle_magic.size()), as_byte_view(bundle_magic))) return errc::bad_version;
  HANSE_TRY(const auto plain, open(recipient, data.subspan(bundle_magic.size())));
  msgpack_reader in{plain};
  byte_view fields;
  signature_bytes signature;
  internal::read_array(in, internal::field(fields, bundle_size_max), signature);
  HANSE_CHECK(in.finish());
  HANSE_TRY(auto b, read_fields(fields));
  // Without this check, a recipient could seal a bundle again for another node, as if it had been meant for that one.
  if (b.recipient != recipient.identity()) return errc::wrong_recipient;
  b.id = hash_of(fields);
  if (!verify_single(b.sender, b.id, signature)) return errc::bad_signature;
  return b;
}

} // namespace hanse
