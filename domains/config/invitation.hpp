// An invitation is a domain's ticket together with its pre-shared keys, so it is all that a node needs to join a
// private domain. It is a secret, and has a prefix of its own so that people and programs can tell it from a ticket.
#pragma once

#include "hanse/domains/config/domain_advert.hpp"
#include "hanse/domains/config/psk.hpp"

namespace hanse {

inline constexpr std::string_view invitation_prefix = "hinvite";

struct invitation {
  signed_domain_advert advert;
  psk_list keys = {};
  /// The present node adverts of the introducers that no longer have the addresses that `advert` names. The inviter
  /// cannot correct `advert`, because only the domain's owner can sign one.
  std::vector<bytes> moved_introducers = {};
};

/// Returns "hinvite1…", or the plain ticket if that says the same.
std::string to_string(const invitation& invited);

/// Returns what a program hands to the nodes that should join. It has the keys only if Hanse has generated the newest
/// one, because nobody else knows that key.
std::string text_to_join(const invitation& invited);

/// Whether the text begins like an invitation. Verifies nothing.
bool is_invitation(std::string_view text);

/// Reads and verifies an invitation or a plain ticket. An error never repeats the text.
/// Errors: those of parse_domain_ticket, decode_node_advert and parse_psk_text, `bad_version`.
expected<invitation> parse_invitation(std::string_view text);

} // namespace hanse
