// See proxy_context.hpp.
#include "hanse/actors/engine/handles/proxy_context.hpp"

#include "hanse/actors/engine/handles/remote_actor.hpp"
#include "hanse/actors/turns/durable_engine.hpp"

namespace hanse::internal {

proxy_context::proxy_context(node_core& core, handle_rules rules)
    : system(core.system), services(core.services), posts(core.posts), handles(*this, core, rules),
      pieces(services->capacity().piece_bytes) {}

channel& proxy_context::channel_for(const remote_actor& proxy) const {
  return durable_engine::current() ? *turns : proxy.own_channel();
}

void proxy_context::plan_sweep(time_ms delay_ms) {
  if (!handles.is_closed() && !is_sweep_planned_.exchange(true)) services->tick_later(service, delay_ms);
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
  handles.close();
}

void proxy_context::warn(std::string_view event, const identity& other, const std::string& reason) const {
  if (handles.is_closed()) return;
  services->log(log_level::warning, event, {{"peer", to_short_string(other)}, {"reason", reason}});
}

} // namespace hanse::internal
