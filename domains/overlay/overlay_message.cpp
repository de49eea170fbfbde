#include "hanse/domains/overlay/overlay_message.hpp"

#include "hanse/protocols/routing/internal/signed_payload.hpp"
#include "hanse/protocols/wire/envelope.hpp"

namespace hanse {

namespace {

constexpr std::size_t signed_bulletin_max = bulletin_roster_max + 256;

expected<unit> check_bulletin(const bulletin& b) {
  if (b.version == 0) return error{errc::bad_value, "the version of a bulletin"};
  return ok();
}

constexpr internal::advert_codec bulletin_codec{
    "bulletin",
    1,
    &bulletin::member,
    [](auto& b, const auto& f) { f(b.domain, b.member, b.version, internal::field(b.roster, bulletin_roster_max)); },
    check_bulletin,
    "hanse-bulletin-v1",
    signed_bulletin_max - internal::single_signature_overhead,
    signed_bulletin_max};

constexpr auto overlay_mark_fields = [](auto& m, const auto& f) {
  f(m.member, m.version, m.is_away, internal::field(m.signed_bulletin, signed_bulletin_max));
};

constexpr auto overlay_fields = [](auto& m, const auto& f) {
  if constexpr (requires { m.marks; })
    f(m.domain, internal::list_of(m.marks, overlay_marks_max, overlay_mark_fields));
  else if constexpr (requires { m.caller; })
    f(m.domain, m.member, m.caller);
  else
    f(m.domain, m.is_chosen, m.state);
};

constexpr internal::message_format overlay_format{.first_kind = 1, .version = 1, .size_max = body_size_max};

} // namespace

bool follows_overlays(const node_advert& advert) {
  const auto& wanted = overlay_protocol();
  return std::ranges::any_of(advert.protocols,
                             [&](const protocol_id& p) { return p.name == wanted.name && p.major == wanted.major; });
}

bytes sign_bulletin(const bulletin& b, const key_pair& key) {
  return bulletin_codec.sign(b, key).wire;
}

expected<bulletin> decode_bulletin(byte_view wire) {
  HANSE_TRY(auto decoded, bulletin_codec.decode(wire));
  return std::move(decoded.value);
}

bytes encode(const overlay_message& message) {
  return internal::encode_message(message, overlay_format, overlay_fields);
}

expected<overlay_message> decode_overlay_message(byte_view wire) {
  return internal::decode_message<overlay_message>(wire, overlay_format, overlay_fields,
                                                   [](const auto&) { return errc::none; });
}

} // namespace hanse
