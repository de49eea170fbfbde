// Where the router asks the gates of its engines (protocols/routing/gate.hpp), and what it does with their answers.
#include "hanse/transport/router/router.hpp"

namespace hanse {

internal::gate router::gate_of(const engine_entry& engine) const {
  return {scope_.self, engine.access, engine.supervisors, engine.is_durable};
}

/// Refuses what an engine's rules forbid, before the node stores anything for it.
internal::verdict router::ask_gate(const engine_entry& engine, const inbound& in) const {
  if (!engine.access) return {};
  const auto& m = in.message;
  auto v = internal::visit_of(m, in.peer);
  v.are_domains_loading = are_domains_loading_;
  v.is_awaited = v.what == internal::purpose::send_piece && m.protocol.name == actors_protocol().name &&
                 (requests_.awaits(engine.id, m.source) || requests_.awaits(engine.id, in.peer));
  return gate_of(engine).decide(v);
}

/// Services check the signer themselves, but they get no headers, and so would not learn of the namers.
internal::verdict router::ask_gate_of_services(const inbound& in) const {
  const auto header =
      has_lineage(in.message) ? decode_call_header(split_call(in.message.body.view()).header) : call_header{};
  if (!header || !header->named) return {};
  const internal::gate services{.host = scope_.self, .is_engine = false};
  return services.decide({internal::purpose::use_service, {in.message.source, in.peer}, header->named});
}

bool router::admits_node(const internal::gate& rules, internal::purpose what, const identity& node) const {
  return rules.admits_node(what, node, [this](const identity& engine) { return directory_.host_of(engine); });
}

bool router::waits_for_domains(const inbound& in) const {
  const auto& m = in.message;
  const auto* engine = are_domains_loading_ ? engines_.find(m.destination) : nullptr;
  return engine &&
         (m.routing.scope == scope_kind::domain || ask_gate(*engine, in).is == internal::verdict::kind::not_yet);
}

void router::hold_for_domains(inbound in) {
  if (!domain_waits_.take(in.peer, 1, directory_.account_of(in.peer).established))
    return reject(in, {errc::queue_full, "too many messages wait while the engine's node loads its domains"});
  without_domains_.push_back(std::move(in));
}

void router::set_domains_loading(bool are_loading) {
  are_domains_loading_ = are_loading;
  domain_waits_.clear();
  for (auto& in : std::exchange(without_domains_, {})) screen(std::move(in));
}

/// Tells a watcher that an engine has ended. It learns why only if the engine's gate admits that.
void router::tell_end(const identity& node, const identity& engine) {
  const bool may_know = admits_node(watches_.gate_of_ended(engine), internal::purpose::read_exit_reason, node);
  tell_monitor(node, may_know ? watches_.end_of(engine) : monitor_message{engine, errc::engine_down});
}

} // namespace hanse
