// See engine_rules.hpp.
#include "hanse/actors/engine/gateways/engine_rules.hpp"

#include "hanse/actors/base/internal/turn_scope.hpp"
#include "hanse/actors/engine/bodies/type_names.hpp"
#include "hanse/actors/engine/proxies.hpp"
#include "hanse/protocols/routing/peer_book.hpp"

namespace hanse::internal {

std::string_view rule_name_of(const handler_types& handler) {
  return handler.arguments.empty() ? "" : short_name(compat::type_name(handler.arguments[0]));
}

open_handlers::open_handlers(std::span<const handler_types> all, const verdict& admitted, bool is_call) : all_(all) {
  const auto is_closed = [&](const handler_types& h) {
    return (is_call && h.is_for_events) || (!admitted.opens_all() && !admitted.opens(rule_name_of(h)));
  };
  if (std::ranges::none_of(all, is_closed)) return;
  std::erase_if(fewer_.emplace(all.begin(), all.end()), is_closed);
}

expected<decoded_call> open_handlers::decode(byte_view body, std::uint64_t name) const {
  auto call = decode_call(list(), body, name);
  if (call || !fewer_) return call;
  return error{errc::permission_denied,
               "some handlers are closed to this caller, and of the others: " + call.error().detail};
}

verdict verdict_on_events(const node_core& core, const gate& subscriber, const identity& publisher) {
  return subscriber.decide_event(publisher, core.hosts_of(publisher));
}

expected<std::shared_ptr<const engine_access>> access_of(const node_core& core, access_rules rules,
                                                         const identity& engine, const std::vector<identity>& serves,
                                                         std::span<const handler_types> handlers) {
  for (const auto& [name, callers] : rules.handler_callers) {
    if (handlers.empty() || std::ranges::count(handlers, name, rule_name_of) > 0) continue;
    auto why = "handler_callers names \"" + name + "\", but the engine's handlers are:";
    for (const auto& h : handlers) why.append(" ").append(rule_name_of(h));
    return error{errc::bad_config, std::move(why)};
  }
  const auto level_of = [weak = core.weak_from_this()](const identity& domain, const identity& node) {
    const auto alive = weak.lock();
    return alive ? alive->level_of(domain, node) : level_none;
  };
  const auto is_expelled = [expelled = core.services->expelled](const identity& node) {
    return expelled->covers(node, {});
  };
  return engine_access::make(std::move(rules), core.services->self, core.groups, level_of, is_expelled,
                             {engine, default_rule(core.default_callers, serves), core.peers});
}

expected<unit> grant(const node_core& core, const identity& engine, const identity& party,
                     std::vector<std::string> handlers, bool is_lasting) {
  const auto is_no_name = [](const std::string& name) {
    return name.empty() || name.size() > 255 || name.contains('\n');
  };
  if (!party || handlers.size() > 255 || std::ranges::any_of(handlers, is_no_name))
    return error{errc::bad_value, "a grant needs the identity of an engine or a node, and up to 255 names of handlers"};
  if (!core.peers) return ok(); // anybody may call
  const auto apply = [=, peers = core.peers, router = core.router]() -> expected<unit> {
    HANSE_CHECK(peers->grant(engine, party, handlers));
    compat::anon_send(router, put_atom_v, engine, party, is_lasting);
    return ok();
  };
  if (current_turn() == nullptr) return apply();
  run_when_committed([apply, services = core.services] {
    if (const auto done = apply(); !done)
      services->log(log_level::error, "operation_failed", {{"reason", to_string(done.error())}});
  });
  return ok();
}

} // namespace hanse::internal
