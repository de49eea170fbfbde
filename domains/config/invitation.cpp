// An invitation is bech32m of [1, DomainAdvert, the lines of a key file]. The keys come last, because error messages
// quote the beginning of an argument.
#include "hanse/domains/config/invitation.hpp"

#include "hanse/crypto/bech32m.hpp"
#include "hanse/crypto/text.hpp"

#include <algorithm>

namespace hanse {

namespace {

constexpr std::uint64_t invitation_layout = 1;
constexpr std::size_t invitation_size_max = domain_ticket_size_max + 2 * psk_file_size_max; // characters

} // namespace

std::string to_string(const invitation& invited) {
  if (invited.keys.empty() || invited.advert.value.auth != auth_mechanism::psk) return to_ticket(invited.advert);
  const auto file = to_psk_text(invited.keys);
  const auto heading_size = as_text(file).find('\n') + 1;
  msgpack_writer out;
  out.array(3);
  out.unsigned_integer(invitation_layout);
  out.blob(invited.advert.wire);
  out.blob(byte_view{file}.subspan(heading_size));
  return encode_bech32m(invitation_prefix, to_groups(out.view()));
}

std::string text_to_join(const invitation& invited) {
  return !invited.keys.empty() && is_generated(invited.keys.front()) ? to_string(invited) : to_ticket(invited.advert);
}

bool is_invitation(std::string_view text) {
  const auto compact = without_spaces(text);
  return compact.starts_with("hinvite1") || compact.starts_with("HINVITE1");
}

expected<invitation> parse_invitation(std::string_view text) {
  if (!is_invitation(text)) {
    HANSE_TRY(auto advert, parse_domain_ticket(text));
    return invitation{std::move(advert)};
  }
  HANSE_TRY(const auto decoded, decode_bech32m(without_spaces(text), invitation_size_max));
  if (decoded.prefix != invitation_prefix) return error{errc::bad_value, "not an invitation"};
  HANSE_TRY(const auto wire, from_groups(decoded.groups));
  msgpack_reader in{wire};
  in.array_exactly(3);
  if (in.unsigned_integer() != invitation_layout) in.fail(errc::bad_version);
  const auto advert_wire = in.blob(domain_advert_size_max);
  const auto key_lines = in.blob(psk_file_size_max);
  HANSE_CHECK(in.finish());
  HANSE_TRY(auto advert, decode_domain_advert(advert_wire));
  HANSE_TRY(auto keys, parse_psk_text(key_lines));
  return invitation{std::move(advert), std::move(keys)};
}

} // namespace hanse
