#include "hanse/protocols/routing/engine_access.hpp"

#include "hanse/crypto/signatures/signature_collection.hpp"
#include "hanse/protocols/wire/call_header.hpp"
#include "hanse/protocols/wire/codec.hpp"

#include <algorithm>

namespace hanse {
namespace {

/// Replaces the groups in a set by their members.
expected<unit> expand_groups(caller_set& set, const composite_table& groups) {
  std::vector<identity> individuals;
  for (const auto& id : set.identities) {
    if (!check_nesting(id, groups))
      return error{errc::bad_config, "the caller " + to_string(id) +
                                         " is no group in the node's \"groups\"; for the "
                                         "members of a domain, use \"members_of\""};
    for (const auto& member : signers_for(id, groups)) individuals.push_back(member);
  }
  std::ranges::sort(individuals);
  set.identities = std::move(individuals);
  return ok();
}

/// Returns the first argument if it is text. Looks inside each [binary, [arguments…]], which may name a handler.
std::optional<std::string_view> first_word_of(byte_view arguments) {
  msgpack_reader in{arguments};
  in.allow_arguments();
  while (in.array(arguments_tokens_max) == 2 && in.peek() == token_kind::blob) in.blob(codec_size_max);
  if (in.peek() != token_kind::text) return std::nullopt;
  return in.text(codec_size_max);
}

/// A large answer to the engine's own request comes in pieces, from any engine that it has asked.
bool is_piece_header(byte_view encoded) {
  if (encoded.empty()) return false;
  const auto header = decode_call_header(encoded);
  return header && header->kind == call_kind::piece;
}

} // namespace

expected<std::shared_ptr<const engine_access>>
engine_access::make(access_rules rules, const identity& host, const composite_table& groups, level_lookup level_of) {
  if (rules == access_rules{}) return std::shared_ptr<const engine_access>{};
  engine_access made;
  made.host_ = host;
  made.callers_ = std::move(rules.callers).value_or(caller_set::anybody());
  made.handler_callers_ = std::move(rules.handler_callers);
  made.level_of_ = std::move(level_of);
  HANSE_CHECK(expand_groups(made.callers_, groups));
  for (auto& [name, set] : made.handler_callers_) HANSE_CHECK(expand_groups(set, groups));
  return std::make_shared<const engine_access>(std::move(made));
}

bool engine_access::contains(const caller_set& set, const identity& source, const identity& node) const {
  const auto is_listed = [&set](const identity& id) { return id && std::ranges::binary_search(set.identities, id); };
  if (set.is_anybody || node == host_ || is_listed(source) || is_listed(node)) return true;
  return set.domain && level_of_(set.domain, node) <= std::min<std::uint8_t>(set.level_max, 254);
}

std::vector<std::string_view> engine_access::closed_handlers(const identity& source, const identity& node) const {
  std::vector<std::string_view> closed;
  for (const auto& [name, set] : handler_callers_)
    if (!contains(set, source, node)) closed.emplace_back(name);
  return closed;
}

expected<unit> engine_access::check_call(const envelope& message, const identity& node) const {
  const auto [header, arguments] = split_call(message.body.view());
  if (!admits(message.source, node) && !is_piece_header(header))
    return error{errc::permission_denied, "the engine does not take calls from " + to_short_string(message.source) +
                                              " on the node " + to_short_string(node)};
  if (handler_callers_.empty()) return ok();
  const auto word = first_word_of(arguments);
  const auto rule = word ? handler_callers_.find(std::string{*word}) : handler_callers_.end();
  if (rule == handler_callers_.end() || contains(rule->second, message.source, node)) return ok();
  return error{errc::permission_denied,
               "the handler " + rule->first + " does not take calls from " + to_short_string(message.source)};
}

engine_advert public_part_of(engine_advert advert) {
  advert.name.clear();
  if (advert.protocols.empty()) return advert; // it has ended, or only calls others
  std::erase_if(advert.protocols, [](const protocol_id& p) { return !p.name.starts_with("hanse."); });
  advert.protocols.insert(advert.protocols.begin(), hidden_protocol());
  return advert;
}

} // namespace hanse
