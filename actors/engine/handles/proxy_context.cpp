// See proxy_context.hpp.
#include "hanse/actors/engine/handles/proxy_context.hpp"

#include "hanse/actors/base/internal/turn_scope.hpp"
#include "hanse/actors/engine/handles/remote_actor.hpp"

namespace hanse::internal {

proxy_context::proxy_context(node_core& core, handle_rules rules)
    : call_port(core), handles(*this, core, std::move(rules)) {}

channel& proxy_context::channel_for(const remote_actor& proxy) const {
  return current_turn() ? *turns : proxy.own_channel();
}

void proxy_context::note_congestion(time_ms at_ms) {
  if (at_ms <= congested_until_ms_) return;
  if (at_ms >= congested_until_ms_ + congestion_gap_ms) congested_since_ms_ = at_ms;
  congested_until_ms_ = at_ms;
  const auto lasted_ms = std::min(at_ms - congested_since_ms_, congestion_lag_max_ms);
  if (lasted_ms < lag_ms_ && at_ms < lag_until_ms_) return;
  lag_ms_ = lasted_ms;
  lag_until_ms_ = at_ms + reference_grace_ms;
}

void proxy_context::sweep() {
  const auto now = services->now_ms();
  is_sweep_planned_ = false;
  const auto congestion_ms = now < lag_until_ms_ ? lag_ms_.load() : 0;
  const auto swept = handles.sweep(now, std::max(channels->measure_lag(now), congestion_ms));
  if (pieces.sweep(now, [this](const identity& peer) { return services->path_to(peer).progress_ms; })) plan_sweep();
  streams.sweep(now);
  // A monitored actor needs its connection even if nothing is sent to it. Otherwise the router would report its end,
  // and that report could overtake the actor's last messages.
  for (const auto& handle : swept.unconnected) channels->connect(*remote_actor::of(handle));
  handles.give_up(swept.unreached);
}

void proxy_context::close() {
  if (channels) channels->close();
  is_closed_ = true;
  handles.close();
}

} // namespace hanse::internal
