#include "hanse/domains/domain_message.hpp"

#include "hanse/domains/config/domain_advert_store.hpp"
#include "hanse/domains/overlay/overlay_message.hpp"
#include "hanse/protocols/wire/envelope.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse {

namespace {

constexpr std::uint64_t domain_message_version = 1;
constexpr std::uint64_t lattice_kind = 1;
constexpr std::uint64_t keys_kind = 2;

} // namespace

bytes encode(const lattice_body& l) {
  return internal::encode_array(lattice_kind, domain_message_version, l.domain, l.body);
}

expected<lattice_body> decode_lattice_body(byte_view wire) {
  msgpack_reader in{wire};
  in.array_exactly(4);
  if (in.unsigned_integer() != lattice_kind) in.fail(errc::bad_type);
  if (in.unsigned_integer() != domain_message_version) in.fail(errc::bad_version);
  lattice_body l;
  internal::read_values(in, l.domain, internal::field(l.body, body_size_max));
  HANSE_CHECK(in.finish());
  return l;
}

bytes encode(const keys_body& k) {
  return internal::encode_array(keys_kind, domain_message_version, k.domain, k.generation, k.expelled, k.sealed_keys,
                                k.wants_answer);
}

expected<keys_body> decode_keys_body(byte_view wire) {
  constexpr std::size_t expelled_max = body_size_max / identity::size_bytes;
  msgpack_reader in{wire};
  in.array_exactly(7);
  if (in.unsigned_integer() != keys_kind) in.fail(errc::bad_type);
  if (in.unsigned_integer() != domain_message_version) in.fail(errc::bad_version);
  keys_body k;
  internal::read_values(in, k.domain, k.generation, internal::list_of(k.expelled, expelled_max),
                        internal::field(k.sealed_keys, body_size_max), k.wants_answer);
  HANSE_CHECK(in.finish());
  return k;
}

const protocol_id& protocol_of_channel(domain_channel which) {
  switch (which) {
  case domain_channel::join:
    return join_protocol();
  case domain_channel::advert:
    return domain_advert_protocol();
  case domain_channel::overlay:
    return overlay_protocol();
  default:
    return domain_protocol();
  }
}

std::optional<domain_channel> channel_of(const protocol_id& protocol) {
  for (const auto c : {domain_channel::join, domain_channel::advert, domain_channel::domain, domain_channel::overlay})
    if (protocol_of_channel(c).name == protocol.name && protocol_of_channel(c).major == protocol.major) return c;
  return std::nullopt;
}

} // namespace hanse
