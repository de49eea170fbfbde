// See internal/sibling_rules.hpp. A greeting is [node, [[handler, identities, domain, level]…]].
#include "hanse/protocols/turn/internal/sibling_rules.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {
namespace {

constexpr auto sibling_rule_fields = [](auto& r, const auto& f) {
  f(field(r.handler, codec_size_max), list_of(r.identities, codec_tokens_max), r.domain, r.level_max);
};

} // namespace

void sibling_rules::set_own(const engine_access* access) {
  auto& own = engines_[engine_].rules = {};
  if (!access) return;
  const auto add = [&own](const std::string& handler, const caller_set& set) {
    if (!set.is_anybody && !set.is_default && !set.has_added_peers) // the latter two differ from node to node
      own.push_back({handler, set.identities, set.domain ? std::optional{set.domain} : std::nullopt, set.level_max});
  };
  const auto rules = access->rules();
  add({}, rules.callers.value_or(caller_set::anybody()));
  for (const auto& [handler, set] : rules.handler_callers) add(handler, set);
}

bytes sibling_rules::greeting() const {
  const auto& own = engines_.at(engine_);
  return encode_array(own.node, list_of(own.rules, codec_tokens_max, sibling_rule_fields));
}

expected<unit> sibling_rules::hear(const identity& sibling, byte_view greeting) {
  terms heard;
  msgpack_reader in{greeting};
  read_array(in, heard.node, list_of(heard.rules, codec_tokens_max, sibling_rule_fields));
  HANSE_CHECK(in.finish());
  engines_[sibling] = std::move(heard);
  return ok();
}

void sibling_rules::forget_others() {
  std::erase_if(engines_, [this](const auto& entry) { return entry.first != engine_; });
}

/// A rule may list the siblings and their nodes, because these can speak for any caller anyway. The node of a sibling
/// that has not greeted may be any of the listed identities.
bool sibling_rules::is_within(const rule& inner, const rule& outer, const resharding_state& change) const {
  if (!inner.handler.empty() && inner.handler != outer.handler) return false;
  if (inner.domain && (inner.domain != outer.domain || inner.level_max > outer.level_max)) return false;
  const auto has_greeted = [this](const identity& sibling) { return engines_.contains(sibling); };
  if (!std::ranges::all_of(change.others(engine_), has_greeted)) return true;
  return std::ranges::all_of(inner.identities, [&](const identity& caller) {
    const auto is_its_node = [&caller](const auto& entry) { return entry.second.node == caller; };
    return std::ranges::binary_search(outer.identities, caller) || engines_.contains(caller) ||
           std::ranges::any_of(engines_, is_its_node);
  });
}

expected<unit> sibling_rules::check(const resharding_state& change) const {
  for (const auto& giver : change.from)
    for (const auto& taker : change.to) {
      if (!engines_.contains(giver) || !engines_.contains(taker)) continue;
      for (const auto& outer : engines_.at(giver).rules) {
        const auto keeps_it = [&](const rule& inner) { return is_within(inner, outer, change); };
        if (std::ranges::none_of(engines_.at(taker).rules, keeps_it))
          return error{errc::permission_denied, "no key moves, because " + to_short_string(taker) +
                                                    " lacks the rule of " + to_short_string(giver) +
                                                    " for the callers of " +
                                                    (outer.handler.empty() ? "the engine" : '"' + outer.handler + '"') +
                                                    ", or admits further ones; start it with that rule"};
      }
    }
  return ok();
}

} // namespace hanse::internal
