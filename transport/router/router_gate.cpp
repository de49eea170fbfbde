// Where the router asks the gates of its engines (protocols/routing/gate.hpp), and what it does with their answers.
#include "hanse/transport/router/router.hpp"

namespace hanse {

internal::gate router::gate_of(const engine_entry& engine) const {
  return {scope_.self, engine.access, engine.supervisors, engine.is_durable};
}

/// Refuses what an engine's rules forbid, before the node stores anything for it.
internal::verdict router::ask_gate(const engine_entry& engine, const inbound& in, const reading& call) const {
  const auto& m = in.message;
  return gate_of(engine).decide_at_node([&] {
    auto v = internal::visit_of(m, in.peer, call);
    v.are_domains_loading = are_domains_loading_;
    v.is_awaited = v.what == internal::purpose::send_piece && m.protocol.name == actors_protocol().name &&
                   (requests_.awaits(engine.id, m.source) || requests_.awaits(engine.id, in.peer));
    return v;
  });
}

/// Services check the signer themselves, but they get no headers, and so would not learn of the namers. The gateway of
/// the node's references reads headers, and asks the gates behind them.
internal::verdict router::ask_gate_of_services(const inbound& in, const reading& call) const {
  const auto& m = in.message;
  internal::visit v{internal::purpose::use_service, {m.source, in.peer}};
  if (call && (m.destination != scope_.self || m.protocol.name != actors_protocol().name)) v.named = call->header.named;
  return internal::gate{.host = scope_.self, .is_engine = false}.decide(v);
}

bool router::admits_node(const internal::gate& rules, internal::purpose what, const identity& node) const {
  return rules.admits_node(what, node, [this](const identity& engine) { return directory_.host_of(engine); });
}

bool router::waits_for_domains(const inbound& in) const {
  const auto& m = in.message;
  const auto* engine = are_domains_loading_ ? engines_.find(m.destination) : nullptr;
  return engine && (m.routing.scope == scope_kind::domain ||
                    ask_gate(*engine, in, internal::read_call(m.body.view())).is == internal::verdict::kind::not_yet);
}

void router::set_domains_loading(bool are_loading) {
  are_domains_loading_ = are_loading;
  screen_again(without_domains_);
}

/// Tells a watcher that an engine has ended. It learns why only if the engine's gate admits that.
void router::tell_end(const identity& node, const identity& engine) {
  if (const auto ended = lingering_.find(engine); ended != lingering_.end() && holds_for(node, engine)) {
    ended->second.late_watchers.insert(node);
    return;
  }
  const bool may_know = admits_node(watches_.gate_of_ended(engine), internal::purpose::read_exit_reason, node);
  tell_monitor(node, may_know ? watches_.end_of(engine) : monitor_message{engine, errc::engine_down});
}

} // namespace hanse
