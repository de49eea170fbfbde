// Encodes and decodes the bodies of "hanse.join/1.0". Each is an array that begins with its kind, the format version,
// the domain and a nonce.
#include "hanse/domains/join/join_message.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"

// The bodies are arrays `[kind, 1, domain, nonce, …]` of at most 131,072 bytes. The newcomer chooses a new nonce
// (`bin 32`) for each try, and all messages of this try repeat it.
//
//   kind  body       further fields
//   1     request    version of the newcomer's advert, instance (text ≤ 64, may be empty)
//   2     challenge  `bin 32`
//   3     answer     proof, `bin 32`
//   4     accept     level 1 to 254, nil / proof `bin 32`, DomainAdvert, ≤ 16 node adverts of members
//   5     refuse     code uint ≤ 255 not 0, text ≤ 256, retry after (ms ≤ 600,000), DomainAdvert or empty bin
//   6     leave
//   7     left

namespace hanse {

namespace {

using internal::field, internal::list_of;

constexpr internal::message_format join_format{.first_kind = 1, .size_max = join_body_size_max};

/// The fields after domain and nonce.
constexpr auto own_join_fields = overloaded{
    [](is<join_request> auto& b, const auto& f) { f(b.version, field(b.instance, protocol_name_size_max)); },
    [](is<join_challenge> auto& b, const auto& f) { f(b.challenge); },
    [](is<join_answer> auto& b, const auto& f) { f(b.proof); },
    [](is<join_accept> auto& b, const auto& f) {
      f(field(b.level, level_lowest), b.proof, field(b.advert, domain_advert_size_max),
        list_of(b.adverts, join_adverts_max, advert_size_max));
    },
    [](is<join_refuse> auto& b, const auto& f) {
      f(b.code, field(b.detail, join_detail_size_max), field(b.retry_after_ms, join_retry_after_max_ms),
        field(b.advert, domain_advert_size_max));
    },
    [](auto&, const auto& f) { f(); },
};

constexpr auto join_fields = [](auto& b, const auto& f) {
  own_join_fields(b, [&](auto&&... own) { f(field(b.domain, identity::decode), b.nonce, own...); });
};

constexpr auto check_join_body = overloaded{
    [](const join_request& b) {
      return b.instance.empty() || is_protocol_name(b.instance) ? errc::none : errc::bad_value;
    },
    [](const join_accept& b) { return b.level == level_owner ? errc::bad_value : errc::none; }, // nobody joins as owner
    [](const join_refuse& b) {
      return b.code == errc::none || !internal::is_plain_text(b.detail) ? errc::bad_value : errc::none;
    },
    [](const auto&) { return errc::none; },
};

} // namespace

bytes encode(const join_body& body) {
  return internal::encode_message(body, join_format, join_fields);
}

expected<join_body> decode_join_body(byte_view wire) {
  return internal::decode_message<join_body>(wire, join_format, join_fields, check_join_body);
}

} // namespace hanse
