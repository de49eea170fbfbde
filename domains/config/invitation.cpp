// An invitation is bech32m of [1, DomainAdvert, [NodeAdvert, …], the lines of a key file]. The keys come last, because
// error messages quote the beginning of an argument.
#include "hanse/domains/config/invitation.hpp"

#include "hanse/crypto/bech32m.hpp"
#include "hanse/crypto/text.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

namespace hanse {

namespace {

constexpr std::uint64_t invitation_layout = 1;
constexpr std::size_t invitation_size_max = 2 * domain_ticket_size_max + 2 * psk_file_size_max; // characters

} // namespace

std::string to_string(const invitation& invited) {
  const bool has_keys = !invited.keys.empty() && invited.advert.value.auth == auth_mechanism::psk;
  if (!has_keys && invited.moved_introducers.empty()) return to_ticket(invited.advert);
  const auto file = to_psk_text(invited.keys);
  const auto heading_size = as_text(file).find('\n') + 1;
  msgpack_writer out;
  out.array(4);
  out.unsigned_integer(invitation_layout);
  out.blob(invited.advert.wire);
  out.array(invited.moved_introducers.size());
  for (const auto& advert : invited.moved_introducers) out.blob(advert);
  out.blob(has_keys ? byte_view{file}.subspan(heading_size) : byte_view{});
  return encode_bech32m(invitation_prefix, to_groups(out.view()));
}

std::string text_to_join(const invitation& invited) {
  if (!invited.keys.empty() && is_generated(invited.keys.front())) return to_string(invited);
  return to_string(invitation{invited.advert, {}, invited.moved_introducers});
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
  in.array_exactly(4);
  if (in.unsigned_integer() != invitation_layout) in.fail(errc::bad_version);
  const auto advert_wire = in.blob(domain_advert_size_max);
  invitation invited;
  internal::transfer_list(in, invited.moved_introducers, codec_tokens_max, domain_advert_size_max);
  const auto key_lines = in.blob(psk_file_size_max);
  HANSE_CHECK(in.finish());
  HANSE_TRY(invited.advert, decode_domain_advert(advert_wire));
  for (const auto& moved : invited.moved_introducers) { // the joining node trusts these as much as its introducers
    HANSE_TRY(const auto advert, decode_node_advert(moved));
    if (!std::ranges::contains(introducers_of(invited.advert.value), advert.value.node, &introducer::node))
      return error{errc::bad_value, "the invitation has the ticket of a node that is no introducer of its domain"};
  }
  if (!key_lines.empty()) {
    HANSE_TRY(invited.keys, parse_psk_text(key_lines));
  }
  return invited;
}

} // namespace hanse
