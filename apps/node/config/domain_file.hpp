// Readable JSON files that people pass around to sign: a domain's configuration, and the group that owns it. The bytes
// that they sign (domains/config/domain_advert.hpp) are computed from the fields, so they sign what they read. Nothing
// in these files is secret. docs/reference/domains.md describes the keys.
#pragma once

#include "hanse/crypto/signatures/signature.hpp"
#include "hanse/domains/config/invitation.hpp"

#include <filesystem>
#include <nlohmann/json_fwd.hpp>

namespace hanse {
struct enrolment;
}
#include <variant>

namespace hanse::app {

/// {"threshold": 2, "members": [{"identity": "hk1…", "weight": 1}, …]}
nlohmann::ordered_json to_file_json(const composite_descriptor& descriptor);

/// A composite identity and its descriptor. The file also has the key "group" with the identity.
struct group_file {
  identity group; ///< identity_of(descriptor)
  composite_descriptor descriptor;
};

std::string encode_group_file(const composite_descriptor& descriptor);

/// Reads a group file and checks that its identity matches its members. An edited file fails this check. Errors:
/// `bad_config`, `wrong_signer` (another identity), and those of `make_composite`.
expected<group_file> parse_group_file(std::string_view text, const std::filesystem::path& file);

/// Reads a group file and adds its group to `groups`.
expected<unit> add_group_file(composite_table& groups, const std::string& file);

/// Reads "ID" or "ID:WEIGHT". Errors: those of identity::parse, `bad_value` for the weight.
expected<composite_member> parse_member(std::string_view text);

struct domain_file {
  domain_config config;
  composite_table groups;                   ///< behind config.domain, if it is a group; nested ones too
  std::vector<member_signature> signatures; ///< of this configuration, each verified; ascending by signer
};

/// Reads the file of `hanse domain create --config`, which has all keys except the owner's. Missing keys keep their
/// value from `base`. Error: `bad_config` with every problem and its place.
expected<domain_config> parse_domain_settings(std::string_view text, const std::filesystem::path& file,
                                              const domain_config& base);

/// Reads a domain file. Errors: `bad_config`, `bad_signature` (a signature of another text: the file was edited after
/// it was signed), `wrong_signer` (by somebody who does not sign for the domain).
expected<domain_file> parse_domain_file(std::string_view text, const std::filesystem::path& file);

std::string encode_domain_file(const domain_file& domain);

/// {"membership": {"protocol": "NAME/VERSION", "parameters": {…}}, "dissemination": …, "storage": …}
nlohmann::ordered_json to_file_json(const protocol_stack& stack);

/// The hash that the next signature of this file must cover.
digest hash_to_sign(const domain_file& domain);

/// Adds a signature, which is verified. Signing twice changes nothing. Errors: `bad_signature`, `wrong_signer`.
expected<unit> add_signature(domain_file& domain, const member_signature& part);

/// The signed advert. Error: `threshold_not_met` while signatures are missing.
expected<signed_domain_advert> complete(const domain_file& domain);

/// Reads a ticket, an invitation, a file with one of these, or a domain file, which may lack signatures.
expected<std::variant<invitation, domain_file>> read_domain(const std::string& ticket_or_file);

/// The same, but a domain file must be complete. Errors: also `threshold_not_met` while signatures are missing.
expected<invitation> read_invitation(const std::string& ticket_or_file);

/// The file in which `hanse domain create` puts the key that it generates: lab.psk for lab.json.
std::filesystem::path psk_file_beside(const std::filesystem::path& domain_file);

/// Chooses the keys with which a node enters. A `key_file` replaces those that the node has. Without one, a member
/// keeps its own, and another node takes those of the invitation. A private domain follows `default_key_file` if it can
/// read that.
enrolment enrolment_of(invitation invited, const std::string& key_file, const std::string& default_key_file,
                       const std::string& instance);

/// Reads "membership=name/1", or "membership.key=value", into `stack`. Errors: `bad_value`.
expected<unit> set_protocol(protocol_stack& stack, std::string_view text);
expected<unit> set_parameter(protocol_stack& stack, std::string_view text);

/// Returns the next version of a domain, with the form `blocklace/2`. Errors: `already_exists` (it has that form),
/// `unsupported_protocol` (it has another membership protocol).
expected<domain_config> in_new_form(domain_config config, std::uint64_t now);

} // namespace hanse::app
