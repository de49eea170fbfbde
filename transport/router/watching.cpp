// The messages of monitors, in both directions. internal/monitors.hpp decides when a monitor fires.
#include "hanse/transport/router/internal/steps.hpp"

namespace hanse::internal::watching {

static void take_watch(router_parts& r, const identity& engine, const identity& from) {
  const auto* e = r.engines.find(engine);
  if (e && e->is_leased && !admits_node(r, gate_of(r, *e), purpose::see, from)) {
    r.scope.drop(errc::permission_denied); // a watcher decides how long a leased engine lives
  } else if (e || is_expected(r, engine)) {
    if (!r.watchers.add_watcher(engine, r.known.account_of(from), r.now())) r.scope.drop(errc::table_full);
  } else if (!r.watchers.is_released(engine)) { // the next advert of a released engine tells the watcher
    tell_end(r, from, engine);
  }
}

void take_monitor(router_parts& r, const inbound& in) {
  const auto& from = in.message.source;
  if (from != in.peer) return r.scope.drop(errc::wrong_signer); // only a node speaks for its watches and engines
  const auto said = decode_monitor_message(in.message.body.view());
  if (!said) return r.scope.drop(errc::schema_mismatch);
  if (said->down != errc::none || said->has_restarted)
    return with_monitors(r, [&](auto& fx) { r.watched.hear(*said, from, fx); });
  if (said->engine == r.self()) return; // the watcher notices by its link when this node is gone
  if (said->unwatch) return r.watchers.remove_watcher(said->engine, from, r.now());
  take_watch(r, said->engine, from);
}

void tell(router_parts& r, const identity& node, monitor_message m) {
  if (!m.exit_reason.empty() && !reads_call_headers(r.known.adverts(), node)) m.exit_reason.clear();
  auto p = note_to(r.self(), node, monitor_protocol(), shared_bytes{encode(m)});
  p.message.transport.patient = true; // it waits behind the large messages of this node, and nobody repeats it
  sending::send(r, std::move(p));
}

/// A watcher learns why an engine has ended only if the engine's gate admits that.
monitor_message report_of_end(const router_parts& r, const identity& node, const identity& engine) {
  const bool may_know = admits_node(r, r.watchers.gate_of_ended(engine), purpose::read_exit_reason, node);
  return may_know ? r.watchers.end_of(engine) : monitor_message{engine, errc::engine_down};
}

void tell_end(router_parts& r, const identity& node, const identity& engine) {
  if (r.flow.defers_end(engine, node)) return; // the report must not overtake the engine's last messages
  tell(r, node, report_of_end(r, node, engine));
}

void perform(router_parts& r, monitor_effects&& fx) {
  for (const auto& [engine, why] : fx.give_up) outcomes::give_up_calls_to(r, engine, why);
  std::ranges::move(fx.gone, std::back_inserter(r.scope.out.gone));
  if (fx.routes_again) sending::resolve_waiting(r);
  for (auto& [node, message] : fx.tell) tell(r, node, std::move(message));
  for (const auto& node : fx.hurry) linking::hurry_dials(r, node);
  for (const auto& request : fx.seek) (void)r.lookup.seek(request);
}

} // namespace hanse::internal::watching
