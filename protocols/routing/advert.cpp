// The fields of adverts, and tickets. internal/signed_payload.hpp encodes and signs them.
#include "hanse/protocols/routing/advert.hpp"

#include "hanse/crypto/bech32m.hpp"
#include "hanse/crypto/text.hpp"
#include "hanse/protocols/routing/internal/signed_payload.hpp"

#include <algorithm>
#include <charconv>

// The version of the protocol `hanse.durable` is the engine's generation: (major − 1) × 65,536 + minor, where 0 means
// unknown. If two adverts of an engine have different known generations, the higher generation wins, whatever their
// versions. If generation and version are the same, the advert with the higher node identity wins.
//
// The protocol `hanse.incarnation-ID/1.N`, in a node's advert and in its hello, says that the node was restored N
// times. The decimal ID is the milliseconds of the last restore times 2^20, plus a random number.

namespace hanse {

namespace {

using internal::field, internal::list_of;

static_assert(ticket_size_max >= ticket_prefix.size() + 1 + (advert_size_max * 8 + 4) / 5 + 6);

constexpr std::string_view durable_protocol_name = "hanse.durable";
constexpr std::string_view incarnation_prefix = "hanse.incarnation-";

bool names_incarnation(const protocol_id& p) {
  return p.name.starts_with(incarnation_prefix);
}

std::uint32_t generation_in(const std::vector<protocol_id>& protocols) {
  if (protocols.empty() || protocols.back().name != durable_protocol_name || protocols.back().major == 0) return 0;
  return (protocols.back().major - 1U) << 16 | protocols.back().minor;
}

bool is_address(std::string_view text) {
  return !text.empty() && std::ranges::all_of(text, [](char c) { return c > ' ' && c <= '~'; });
}

expected<unit> check_common(std::uint64_t version, const std::vector<protocol_id>& protocols, std::string_view name) {
  if (version > wire_number_max) return error{errc::bad_value, "advert version"};
  if (protocols.size() > protocol_count_max) return error{errc::too_long, "protocols"};
  for (const auto& p : protocols)
    if (!is_protocol_name(p.name)) return error{errc::bad_value, "protocol name"};
  if (name.size() > advert_name_size_max) return error{errc::too_long, "name"};
  if (!internal::is_plain_text(name)) return error{errc::bad_value, "name"};
  return ok();
}

/// The checks do not cover the total size.
expected<unit> check_fields(const node_advert& a) {
  if (a.node.kind() != identity_kind::individual) return error{errc::bad_type, "a node is an individual"};
  if (a.addresses.size() > advert_addresses_max) return error{errc::too_long, "addresses"};
  for (const auto& address : a.addresses) {
    if (address.address.size() > transport_address_size_max) return error{errc::too_long, "address"};
    if (!is_address(address.address)) return error{errc::bad_value, "address"};
  }
  return check_common(a.version, a.protocols, a.name);
}

expected<unit> check_fields(const engine_advert& a) {
  if (!a.engine) return error{errc::bad_value, "no engine"};
  if (a.node.kind() != identity_kind::individual) return error{errc::bad_type, "a node is an individual"};
  return check_common(a.version, a.protocols, a.name);
}

constexpr auto address_fields = [](auto& a, const auto& f) {
  f(field(a.address, transport_address_size_max), a.weight);
};

constexpr internal::advert_codec node_codec{
    "node-advert", 1, &node_advert::node,
    [](auto& a, const auto& f) {
      f(field(a.node, identity::decode), a.version, list_of(a.addresses, advert_addresses_max, address_fields),
        list_of(a.protocols, protocol_count_max), field(a.name, advert_name_size_max));
    },
    check_fields};

constexpr internal::advert_codec engine_codec{"engine-advert", 1, &engine_advert::engine,
                                              [](auto& a, const auto& f) {
                                                f(field(a.engine, identity::decode), field(a.node, identity::decode),
                                                  a.version, list_of(a.protocols, protocol_count_max),
                                                  field(a.name, advert_name_size_max));
                                              },
                                              check_fields};

} // namespace

protocol_id durable_protocol(std::uint32_t generation) {
  return {std::string{durable_protocol_name}, static_cast<std::uint16_t>((generation >> 16) + 1),
          static_cast<std::uint16_t>(generation)};
}

std::uint32_t generation_of(const engine_advert& advert) {
  return generation_in(advert.protocols);
}

internal::incarnation internal::incarnation::next(std::uint64_t now_ms, std::uint64_t random) const noexcept {
  return {rising_number::after(began_ms(), now_ms) << random_bits | random % (1U << random_bits),
          static_cast<std::uint16_t>(std::min(restores + 1, UINT16_MAX)), true};
}

void internal::incarnation::add_to(std::vector<protocol_id>& protocols) const {
  std::erase_if(protocols, names_incarnation);
  if (id != 0 && protocols.size() < protocol_count_max)
    protocols.push_back({std::string{incarnation_prefix} + std::to_string(id), 1, restores});
}

internal::incarnation internal::incarnation::in(const std::vector<protocol_id>& protocols) {
  const auto named = std::ranges::find_if(protocols, names_incarnation);
  if (named == protocols.end()) return {};
  incarnation found{0, named->minor};
  std::from_chars(named->name.data() + incarnation_prefix.size(), named->name.data() + named->name.size(), found.id);
  return found;
}

std::strong_ordering compare_copies(const engine_advert& a, const engine_advert& b) {
  const auto generation = generation_of(a);
  if (generation != 0 && generation == generation_of(b) && a.version == b.version) return a.node <=> b.node;
  return compare_generations(generation, generation_of(b));
}

expected<unit> check(const node_advert& advert) {
  return node_codec.check(advert);
}

expected<unit> check(const engine_advert& advert) {
  return engine_codec.check(advert);
}

signed_node_advert sign(const node_advert& advert, const key_pair& key) {
  return node_codec.sign(advert, key);
}

signed_engine_advert sign(const engine_advert& advert, const key_pair& key) {
  return engine_codec.sign(advert, key);
}

digest hash_to_sign(const engine_advert& advert) {
  return engine_codec.hash_of(engine_codec.payload_of(advert));
}

signed_engine_advert attach(const engine_advert& advert, const message_signature& signature) {
  return engine_codec.attach(advert, signature);
}

expected<signed_node_advert> decode_node_advert(byte_view wire) {
  return node_codec.decode(wire);
}

expected<signed_engine_advert> decode_engine_advert(byte_view wire) {
  return engine_codec.decode(wire);
}

std::optional<advert_claim> read_claim(byte_view wire) {
  msgpack_reader in{wire, advert_size_max};
  in.array_exactly(2);
  msgpack_reader fields{in.blob(advert_size_max), advert_size_max};
  advert_claim claim;
  fields.array_exactly(7);
  claim.is_engine = fields.text(engine_codec.kind.size()) == engine_codec.kind;
  fields.unsigned_integer();
  claim.subject = internal::read_identity(fields);
  if (claim.is_engine) claim.node = internal::read_identity(fields);
  claim.version = fields.unsigned_integer();
  std::vector<protocol_id> protocols;
  if (claim.is_engine) internal::read_values(fields, list_of(protocols, protocol_count_max));
  claim.generation = generation_in(protocols);
  return fields.good() ? std::optional{claim} : std::nullopt;
}

std::string_view claimed_name(byte_view wire) {
  msgpack_reader in{wire, advert_size_max};
  in.array_exactly(2);
  msgpack_reader fields{in.blob(advert_size_max), advert_size_max};
  fields.array_exactly(7);
  for (int before = 0; before < 6; ++before) (void)fields.raw();
  return fields.text(advert_name_size_max);
}

bytes encode_adverts(std::span<const bytes> wires) {
  msgpack_writer out;
  internal::write_values(out, wires);
  return std::move(out).take();
}

expected<std::vector<bytes>> decode_adverts(byte_view payload) {
  msgpack_reader in{payload};
  std::vector<bytes> wires;
  internal::read_values(in, list_of(wires, adverts_in_frame_max, advert_size_max));
  HANSE_CHECK(in.finish());
  return wires;
}

std::string to_ticket(const signed_node_advert& advert) {
  return encode_bech32m(ticket_prefix, to_groups(advert.wire));
}

expected<signed_node_advert> parse_ticket(std::string_view text) {
  HANSE_TRY(const auto decoded, decode_bech32m(without_spaces(text), ticket_size_max));
  if (decoded.prefix != ticket_prefix) return error{errc::bad_value, "not a ticket"};
  HANSE_TRY(const auto wire, from_groups(decoded.groups));
  return decode_node_advert(wire);
}

} // namespace hanse
