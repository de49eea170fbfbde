#include "hanse/domains/overlay/overlay_message.hpp"

#include "hanse/protocols/routing/internal/signed_payload.hpp"
#include "hanse/protocols/wire/envelope.hpp"

//   body          array, and its meaning below it
//   hello         [1, 1, domain, chosen, state]
//                 `chosen`: the sender has chosen the receiver as a neighbour. If `state` differs from its own, the
//                   receiver sends a summary
//   summary       [2, 1, domain, [mark, …]]
//                 at most 4096 marks without bulletins; asks for newer ones
//   news          [3, 1, domain, [mark, …]]
//                 passes on new marks, and answers a summary
//   dial request  [4, 1, domain, member, caller]
//                 asks `member` to open a link to `caller`. A node passes it on if it comes from the caller and the
//                   member has a link
//
// A mark is `[member, version, away, bulletin or empty bin]`, with version 0 if no bulletin is known. The higher
// version counts, and of equal versions the mark that says away. `state` is the BLAKE2b-256 of `hanse-overlay-v1` and
// of member, version and away of all marks, ascending, without those that have version 0 and are not away. A bulletin
// is signed like other adverts, but with the context `hanse-bulletin-v1`. Its payload is
// `["bulletin", 1, domain, member, version, roster]`. The roster is a bin of at most 160 KiB that is empty or holds
// `[version, [topic, …]]`.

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
