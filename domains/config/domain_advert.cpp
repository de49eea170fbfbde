// The fields of a DomainAdvert, and its ticket. domain_config.cpp checks the fields, and
// protocols/routing/internal/signed_payload.hpp encodes and signs them.
#include "hanse/domains/config/domain_advert.hpp"

#include "hanse/crypto/bech32m.hpp"
#include "hanse/crypto/text.hpp"
#include "hanse/domains/config/internal/domain_payload.hpp"
#include "hanse/domains/config/invitation.hpp"
#include "hanse/domains/migrations/domain_advert_0_1.hpp"
#include "hanse/protocols/routing/internal/signed_payload.hpp"

// A DomainAdvert is `[payload, signature]`, both bin. The payload has at most 16,384 bytes, the whole at most 32,768.
// The domain's identity signs the BLAKE2b-256 of `hanse-domain-advert-v1` and the payload. The signature is the byte
// form of `message_signature`. The payload is
//
// `["domain-advert", 2, domain, version, name, stack, introducers, auth, permissions, join level, own stacks,
// instances, successor]`
//
// Nodes also read layout 1, which lacks `successor`.
//
//   field        form
//   domain       identity with a valid key
//   version      number, not 0
//   name         text ≤ 64 without control characters
//   stack        `[membership, dissemination, storage]`, each `[protocol, [[key, value], …]]`
//   introducers  ≤ 16 of `[node, node advert]`; each node once, with its own validly signed advert
//   auth         0 none, 1 psk
//   permissions  five levels ≤ 254: admit, expel, record, publish, store
//   join level   uint, 2 to 254
//   own stacks   boolean
//   instances    ≤ 16 of `[name, nil / stack, introducers]`, strictly ascending by name; a stack only if own stacks is
//                  true
//   successor    nil / identity of another domain
//
// A protocol of a stack has at most 32 pairs. Their keys ascend strictly, and are formed like protocol names. Their
// values are text ≤ 256 without control characters.

namespace hanse {

namespace {

using internal::field, internal::list_of;

static_assert(domain_ticket_size_max >= domain_ticket_prefix.size() + 1 + (domain_advert_size_max * 8 + 4) / 5 + 6);

void transfer_parameters(msgpack_writer& out, const std::map<std::string, std::string>& all) {
  out.array(all.size());
  for (const auto& [key, value] : all) internal::write_array(out, key, value);
}

void transfer_parameters(msgpack_reader& in, std::map<std::string, std::string>& all) {
  for (auto left = in.array(protocol_parameters_max); left > 0 && in.good(); --left) {
    std::pair<std::string, std::string> p;
    internal::read_array(in, field(p.first, protocol_name_size_max), field(p.second, protocol_parameter_value_max));
    if (!all.empty() && all.rbegin()->first >= p.first) in.fail(errc::not_canonical);
    all.insert(std::move(p));
  }
}

constexpr auto protocol_fields = [](auto& p, const auto& f) {
  f(p.id, [&p](auto& codec) { transfer_parameters(codec, p.parameters); });
};
constexpr auto stack_fields = [](auto& s, const auto& f) {
  f(field(s.membership, protocol_fields), field(s.dissemination, protocol_fields), field(s.storage, protocol_fields));
};
constexpr auto introducer_fields = [](auto& i, const auto& f) {
  f(field(i.node, identity::decode), field(i.advert, advert_size_max));
};
constexpr auto instance_fields = [](auto& i, const auto& f) {
  f(field(i.name, protocol_name_size_max), field(i.stack, stack_fields),
    list_of(i.introducers, domain_introducers_max, introducer_fields));
};

/// The fields of layout 1, and those that a later layout has behind them.
template <class Config, class F, class... Later>
void list_config_fields(Config& c, const F& f, const Later&... later) {
  f(field(c.domain, identity::decode), c.version, field(c.name, domain_name_size_max), field(c.stack, stack_fields),
    list_of(c.introducers, domain_introducers_max, introducer_fields), field(c.auth, auth_mechanism::psk),
    c.permissions, field(c.join_level, level_lowest), c.own_stacks,
    list_of(c.instances, domain_instances_max, instance_fields), later...);
}

constexpr auto domain_codec_of(std::uint64_t layout, auto fields) {
  return internal::advert_codec{"domain-advert",        layout,
                                &domain_config::domain, fields,
                                internal::check_fields, "hanse-domain-advert-v1",
                                domain_config_size_max, domain_advert_size_max};
}

constexpr auto domain_codec = domain_codec_of(2, [](auto& c, const auto& f) {
  list_config_fields(c, f, [&c](auto& codec) { internal::transfer_or_nil(codec, c.successor); });
});
constexpr auto domain_codec_0_1 = domain_codec_of(1, [](auto& c, const auto& f) { list_config_fields(c, f); });

/// Checks that each introducer comes with its own node advert. Runs last, because it verifies the most signatures.
expected<unit> verify_introducers(const std::vector<introducer>& list) {
  for (const auto& i : list) {
    HANSE_TRY(const auto advert, decode_node_advert(i.advert));
    if (advert.value.node != i.node) return error{errc::wrong_signer, "an introducer with the advert of another node"};
  }
  return ok();
}

} // namespace

bytes internal::payload_of(const domain_config& c) {
  return domain_codec.payload_of(c);
}

digest hash_to_sign(const domain_config& config) {
  return domain_codec.hash_of(internal::payload_of(config));
}

signed_domain_advert sign(const domain_config& config, const key_pair& key) {
  return domain_codec.sign(config, key);
}

expected<signed_domain_advert> attach(const domain_config& config, const message_signature& signature) {
  HANSE_CHECK(check(config));
  return decode_domain_advert(domain_codec.attach(config, signature).wire);
}

bool is_advert_of_0_1(byte_view wire) {
  msgpack_reader in{wire, domain_advert_size_max};
  in.array_exactly(2);
  msgpack_reader payload{in.blob(domain_config_size_max), domain_config_size_max};
  payload.array(codec_tokens_max);
  payload.text(domain_codec_0_1.kind.size());
  return payload.unsigned_integer() == domain_codec_0_1.version && payload.good();
}

digest hash_to_sign_0_1(const domain_config& config) {
  return domain_codec_0_1.hash_of(domain_codec_0_1.payload_of(config));
}

expected<signed_domain_advert> attach_0_1(const domain_config& config, const message_signature& signature) {
  HANSE_CHECK(check(config));
  return decode_domain_advert(domain_codec_0_1.attach(config, signature).wire);
}

expected<signed_domain_advert> decode_domain_advert(byte_view wire) {
  HANSE_TRY(auto advert, is_advert_of_0_1(wire) ? domain_codec_0_1.decode(wire) : domain_codec.decode(wire));
  HANSE_CHECK(verify_introducers(advert.value.introducers));
  for (const auto& i : advert.value.instances) HANSE_CHECK(verify_introducers(i.introducers));
  return advert;
}

std::string to_ticket(const signed_domain_advert& advert) {
  return encode_bech32m(domain_ticket_prefix, to_groups(advert.wire));
}

expected<signed_domain_advert> parse_domain_ticket(std::string_view text) {
  if (is_invitation(text)) {
    HANSE_TRY(auto invited, parse_invitation(text));
    return std::move(invited.advert);
  }
  HANSE_TRY(const auto decoded, decode_bech32m(without_spaces(text), domain_ticket_size_max));
  if (decoded.prefix != domain_ticket_prefix) return error{errc::bad_value, "not a domain's ticket"};
  HANSE_TRY(const auto wire, from_groups(decoded.groups));
  return decode_domain_advert(wire);
}

} // namespace hanse
