// What all adverts have in common: [payload, signature], where the payload is [kind, version, …]. The signature covers
// a hash of the payload with a context of its own. Layout: docs/reference/wire.md. Not installed.
#pragma once

#include "hanse/protocols/routing/advert.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <cassert>

namespace hanse::internal {

/// Bytes that a single signature adds to the payload: array 1, lengths 3 and 2, signature 65.
inline constexpr std::size_t single_signature_overhead = 71;

/// Encodes, signs and verifies one kind of advert.
template <class Advert, class Fields>
struct advert_codec {
  std::string_view kind;
  std::uint64_t version;
  identity Advert::*subject; ///< who signs
  Fields list_fields;
  expected<unit> (*check_fields)(const Advert&);

  /// Keeps the signature apart from others. A message begins with an array, never with a letter, so the signature of an
  /// advert is never valid for a message, nor the other way round.
  std::string_view context = "hanse-advert-v1";
  std::size_t payload_max = advert_size_max - single_signature_overhead;
  std::size_t size_max = advert_size_max;

  bytes payload_of(const Advert& advert) const {
    bytes payload;
    list_fields(advert, [&](const auto&... fields) { payload = encode_array(kind, version, fields...); });
    return payload;
  }

  digest hash_of(byte_view payload) const { return blake2b_256({as_byte_view(context), payload}); }

  expected<unit> check(const Advert& advert) const {
    HANSE_CHECK(check_fields(advert));
    if (payload_of(advert).size() > payload_max) return error{errc::too_long, "advert"};
    return ok();
  }

  signed_advert<Advert> attach(const Advert& advert, const message_signature& signature) const {
    return {advert, encode_array(payload_of(advert), encode(signature))};
  }

  signed_advert<Advert> sign(const Advert& advert, const key_pair& key) const {
    assert(key.identity() == advert.*subject && check(advert));
    return attach(advert, message_signature{sign_single(key, hash_of(payload_of(advert)))});
  }

  expected<Advert> read_unverified(byte_view wire) const {
    msgpack_reader outer{wire, size_max};
    outer.array_exactly(2);
    return read_payload(outer.blob(size_max));
  }

  expected<Advert> read_payload(byte_view payload) const {
    Advert advert{};
    msgpack_reader values{payload, payload_max};
    list_fields(advert, [&](auto&&... fields) {
      read_head(values, 2 + sizeof...(fields), version, kind);
      read_values(values, fields...);
    });
    HANSE_CHECK(values.finish());
    return advert;
  }

  expected<signed_advert<Advert>> decode(byte_view wire) const {
    msgpack_reader in{wire, size_max};
    byte_view payload, signature_wire;
    read_array(in, field(payload, size_max), field(signature_wire, size_max));
    HANSE_CHECK(in.finish());
    HANSE_TRY(const auto signature, decode_message_signature(signature_wire));
    HANSE_TRY(auto value, read_payload(payload));
    signed_advert<Advert> advert{std::move(value), to_bytes(wire)};
    HANSE_CHECK(check_fields(advert.value));
    HANSE_CHECK(verify(advert.value.*subject, hash_of(payload), signature));
    return advert;
  }
};
template <class Advert, class Fields, class... Rest>
advert_codec(std::string_view, std::uint64_t, identity Advert::*, Fields, expected<unit> (*)(const Advert&), Rest...)
    -> advert_codec<Advert, Fields>;

} // namespace hanse::internal
