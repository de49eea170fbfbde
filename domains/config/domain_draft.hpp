// Creates a domain that a group owns, without bringing the group's private keys together. One owner makes a draft and
// passes its text on. Each owner reads and signs it. When enough have signed, the draft gives the domain's ticket:
//
//   HANSE_TRY(auto draft, hanse::domain_draft::parse(text));
//   HANSE_CHECK(draft.sign(key));
//   HANSE_TRY(const auto ticket, draft.ticket());
//
// An introducer then starts the domain with node::join, and all other nodes join in the same way.
#pragma once

#include "hanse/crypto/signatures/signature.hpp"
#include "hanse/protocols/signed/signer_group.hpp"

namespace hanse {

/// All that the owners of a draft decide. The domain's other settings have their defaults.
struct draft_options {
  std::string name = {};                     ///< for people, at most 64 bytes
  signer_group owner = {};                   ///< its identity is the domain's, so a group owns one domain
  std::vector<std::string> introducers = {}; ///< the tickets of 1 to 16 nodes that admit newcomers
  bool needs_psk = true;                     ///< false: everybody who has the domain's ticket may join
  /// To change a domain, sign a draft with a higher version, and pass its ticket to `join` at a member.
  std::uint64_t version = 1;
  friend bool operator==(const draft_options&, const draft_options&) = default;
};

/// The configuration of a domain, with the signatures that its owners have given so far.
class domain_draft {
public:
  /// Makes a draft that nobody has signed. Errors: `bad_value`, `too_long`, and those of parse_ticket.
  static expected<domain_draft> make(draft_options options);

  /// Reads the text of `to_string`, and verifies its signatures.
  /// Errors: `bad_checksum`, `bad_value`, `bad_version`, `bad_signature`, `wrong_signer`, and those of `make`.
  static expected<domain_draft> parse(std::string_view text);

  /// What a signature agrees to. Check it before you sign a draft that somebody else has made.
  const draft_options& options() const noexcept { return options_; }

  /// The members of the owner that have signed, ascending.
  std::vector<identity> signers() const;

  /// Adds the signature of one member of the owner. Signing twice changes nothing. Error: `wrong_signer`.
  expected<unit> sign(const key_pair& key);

  /// Returns what nodes pass to `join`: "hdomain1…". Error: `threshold_not_met` while signatures are missing.
  expected<std::string> ticket() const;

  /// Returns the text to pass to the next owner: "hdraft1…". It contains no secret.
  friend std::string to_string(const domain_draft& draft);

private:
  domain_draft(draft_options options, const digest& hash) : options_(std::move(options)), hash_(hash) {}
  expected<unit> add(const member_signature& part);

  draft_options options_;
  digest hash_;                              ///< of the configuration, which the owners sign
  std::vector<member_signature> signatures_; ///< ascending by signer
};

std::string to_string(const domain_draft& draft);

} // namespace hanse
