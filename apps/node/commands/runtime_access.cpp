#include "hanse/node/commands/runtime_access.hpp"

#include "hanse/actors/base/services.hpp"
#include "hanse/actors/operation.hpp"
#include "hanse/node/commands/names.hpp"
#include "hanse/protocols/routing/gate.hpp"

#include <format>

namespace hanse::app {
namespace {

std::string with_commas(const auto& handlers) {
  std::string text;
  for (const auto& name : handlers) text.append(text.empty() ? "" : ", ").append(name);
  return text;
}

expected<internal::party> party_called(const node_parts& n, const std::string& text) {
  HANSE_TRY(const auto id, resolve_node(n, text));
  return internal::party{id, operate::host_of(*n.node, id)};
}

/// Precondition: the engine's gate has said yes.
std::string why_admitted(const engine_access* access, const internal::party& who, const internal::verdict& decided,
                         const engine_access::namer& name_of) {
  if (!access) return "anybody may call the engine";
  auto reason = decided.only ? "a grant or a handler's rule opens only " + with_commas(*decided.only)
                : access->admits(who.id, who.node) ? access->why_admitted(who.id, who.node, name_of)
                : access->is_own_peer(who.node)    ? "an own peer may always call"
                                                   : "a supervisor may always call";
  if (!decided.closed.empty()) reason += "; these handlers are closed to it: " + with_commas(decided.closed);
  return reason;
}

} // namespace

expected<engine_access::namer> namer_of(const node_parts& n) {
  HANSE_TRY(auto names, names_by_identity(n));
  return engine_access::namer{[names = std::move(names)](const identity& id) {
    const auto found = names.find(id);
    return found == names.end() || found->second.empty() ? to_short_string(id)
                                                         : std::format("{} ({})", found->second, to_short_string(id));
  }};
}

std::string rule_in_words(const engine_access* access, const engine_access::namer& name_of) {
  return access ? access->in_words(name_of) : "anybody (default)";
}

expected<engine_admits_request::reply> engine_admits(const node_parts& n, const engine_admits_request& r) {
  HANSE_TRY(const auto engine, local_engine(*n.node, r.engine));
  HANSE_TRY(const auto name_of, namer_of(n));
  engine_admits_request::reply answer{rule_in_words(engine.access.get(), name_of)};
  if (r.party.empty()) return answer;
  HANSE_TRY(const auto who, party_called(n, r.party));
  const auto decided = n.node->services().bans.covers(who.id, {&who.node, 1})
                           ? internal::verdict_on_banned(n.node->id())
                           : internal::gate{n.node->id(), engine.access, engine.supervisors}.decide({.signer = who});
  answer.admitted = static_cast<bool>(decided);
  answer.reason = decided ? why_admitted(engine.access.get(), who, decided, name_of) : decided.why.detail;
  if (!decided && operate::has_forgotten(*n.node, who.node))
    *answer.reason += ". This node has forgotten that node, so no grant counts for it";
  return answer;
}

} // namespace hanse::app
