// A draft's text is bech32m of this layout:
//
//   [1, name, owner, [node advert, …], needs_psk, version, [[signer, signature], …]]
//
// It holds the options and not the configuration, so a signer who has read the options has read all that it signs.
#include "hanse/domains/config/domain_draft.hpp"

#include "hanse/crypto/bech32m.hpp"
#include "hanse/crypto/signatures/signature_collection.hpp"
#include "hanse/crypto/text.hpp"
#include "hanse/domains/config/domain_advert.hpp"

#include <algorithm>

namespace hanse {

namespace {

constexpr std::string_view draft_prefix = "hdraft";
constexpr std::uint64_t draft_layout = 1;
constexpr std::size_t draft_text_size_max = 2 * domain_ticket_size_max;

expected<domain_config> config_of_draft(const draft_options& options) {
  if (!options.owner.id()) return error{errc::bad_value, "a draft needs an owner"};
  if (options.introducers.empty()) return error{errc::bad_value, "a draft needs the ticket of an introducer"};
  if (options.owner.id().kind() != identity_kind::individual &&
      !check_nesting(options.owner.id(), options.owner.descriptors()))
    return error{errc::too_long, "the owner of a domain has at most 64 members"};
  domain_config config;
  config.domain = options.owner.id();
  config.version = options.version;
  config.name = options.name;
  config.auth = options.needs_psk ? auth_mechanism::psk : auth_mechanism::none;
  for (const auto& ticket : options.introducers) {
    HANSE_TRY(const auto advert, parse_ticket(ticket));
    config.introducers.push_back(make_introducer(advert));
  }
  HANSE_CHECK(check(config));
  return config;
}

} // namespace

expected<domain_draft> domain_draft::make(draft_options options) {
  HANSE_TRY(const auto config, config_of_draft(options));
  return domain_draft{std::move(options), hash_to_sign(config)};
}

std::string to_string(const domain_draft& draft) {
  const auto& options = draft.options_;
  msgpack_writer out;
  out.array(7);
  out.unsigned_integer(draft_layout);
  out.text(options.name);
  options.owner.write(out);
  out.array(options.introducers.size());
  for (const auto& ticket : options.introducers) out.blob(parse_ticket(ticket)->wire); // `make` has checked them
  out.boolean(options.needs_psk);
  out.unsigned_integer(options.version);
  out.array(draft.signatures_.size());
  for (const auto& part : draft.signatures_) {
    out.array(2);
    out.blob(part.signer.wire());
    out.blob(part.signature);
  }
  return encode_bech32m(draft_prefix, to_groups(out.view()));
}

expected<domain_draft> domain_draft::parse(std::string_view text) {
  HANSE_TRY(const auto decoded, decode_bech32m(without_spaces(text), draft_text_size_max));
  if (decoded.prefix != draft_prefix) return error{errc::bad_value, "not the draft of a domain"};
  HANSE_TRY(const auto wire, from_groups(decoded.groups));
  msgpack_reader in{wire};
  in.array_exactly(7);
  if (in.unsigned_integer() != draft_layout) in.fail(errc::bad_version);
  draft_options options;
  options.name = in.text(domain_name_size_max);
  options.owner = signer_group::read(in);
  for (auto left = in.array(domain_introducers_max); left > 0 && in.good(); --left) {
    const auto advert = decode_node_advert(in.blob(advert_size_max));
    if (advert)
      options.introducers.push_back(to_ticket(*advert));
    else
      in.fail(advert.error());
  }
  options.needs_psk = in.boolean();
  options.version = in.unsigned_integer();
  std::vector<member_signature> parts;
  for (auto left = in.array(composite_leaves_max); left > 0 && in.good(); --left) {
    in.array_exactly(2);
    const auto signer = identity::decode(in.blob_exactly(identity::size_bytes));
    if (!signer) in.fail(signer.error());
    auto& part = parts.emplace_back(member_signature{signer ? *signer : identity{}});
    std::ranges::copy(in.blob_exactly(part.signature.size()), part.signature.begin());
  }
  HANSE_CHECK(in.finish());
  HANSE_TRY(auto draft, make(std::move(options)));
  for (const auto& part : parts) HANSE_CHECK(draft.add(part));
  return draft;
}

std::vector<identity> domain_draft::signers() const {
  std::vector<identity> all;
  all.reserve(signatures_.size());
  for (const auto& part : signatures_) all.push_back(part.signer);
  return all;
}

expected<unit> domain_draft::sign(const key_pair& key) {
  return add(sign_member(key, options_.owner.id(), hash_));
}

expected<unit> domain_draft::add(const member_signature& part) {
  if (!options_.owner.contains(part.signer))
    return error{errc::wrong_signer, to_string(part.signer) + " is not among the owners of this domain"};
  if (!verify_member(part, options_.owner.id(), hash_))
    return error{errc::bad_signature, "the draft was changed after it was signed"};
  const auto at = std::ranges::lower_bound(signatures_, part.signer, {}, &member_signature::signer);
  if (at == signatures_.end() || at->signer != part.signer) signatures_.insert(at, part);
  return ok();
}

expected<std::string> domain_draft::ticket() const {
  const auto& owner = options_.owner;
  if (!owner.is_reached_by(signers()))
    return error{errc::threshold_not_met,
                 "too few owners have signed the draft (" + std::to_string(signatures_.size()) + " so far)"};
  message_signature signature{signatures_.front().signature};
  if (owner.id().kind() != identity_kind::individual) {
    HANSE_TRY(signature.value, compose(owner.id(), owner.descriptors(), hash_, signatures_));
  }
  HANSE_TRY(const auto config, config_of_draft(options_));
  HANSE_TRY(const auto advert, attach(config, signature));
  return to_ticket(advert);
}

} // namespace hanse
