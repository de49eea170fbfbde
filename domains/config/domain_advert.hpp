// DomainAdvert: a domain's configuration, signed by its owner (an individual or a group), also as a ticket to paste.
// domain_advert_store.hpp keeps and exchanges adverts. Layout: domain_advert.cpp.
#pragma once

#include "hanse/domains/config/domain_config.hpp"

namespace hanse {

/// Bytes, including the signature. A flat group of 64 needs 9 KiB for its signature. Nested groups can need more than
/// fits, which `attach` refuses.
inline constexpr std::size_t domain_advert_size_max = 32 * 1024;
inline constexpr std::string_view domain_ticket_prefix = "hdomain";
inline constexpr std::size_t domain_ticket_size_max =
    56 * 1024; ///< characters; a ticket with two introducers has about 1200

using signed_domain_advert = signed_advert<domain_config>; ///< `wire` has at most domain_advert_size_max bytes

/// The hash that the owner signs. In a group, each member signs it with sign_member (crypto/signatures/signature.hpp).
/// Precondition: check(config).
digest hash_to_sign(const domain_config& config);

/// Signs as an individual. Preconditions: key.identity() == config.domain, check(config).
signed_domain_advert sign(const domain_config& config, const key_pair& key);

/// Combines a configuration with its owner's signature, and verifies both as a reader will.
/// Errors: those of `check` and of decode_domain_advert.
expected<signed_domain_advert> attach(const domain_config& config, const message_signature& signature);

/// Decodes an advert, and verifies the owner's signature and the introducers' node adverts.
/// Errors: those of msgpack_reader, of `check`, of decode_message_signature and verify (`bad_signature`,
/// `threshold_not_met`, `wrong_signer`, …), `bad_version`, `weak_key`, and those of decode_node_advert.
expected<signed_domain_advert> decode_domain_advert(byte_view wire);

/// A pasteable DomainAdvert: bech32m, `hdomain1…`.
std::string to_ticket(const signed_domain_advert& advert);

/// Reads and verifies a ticket, which may also be all upper case. Of an invitation, it returns the ticket within.
/// Errors: `bad_checksum`, `bad_value`, `too_long`, `not_canonical` and those of decode_domain_advert.
expected<signed_domain_advert> parse_domain_ticket(std::string_view text);

} // namespace hanse
