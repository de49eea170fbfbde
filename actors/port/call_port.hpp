// The port of a node, through which all its engines send and take calls as bytes. engine_port.hpp has the part of one
// engine.
#pragma once

#include "hanse/actors/base/post_queue.hpp"
#include "hanse/actors/port/pieces.hpp"

namespace hanse::internal {

/// Thread-safe.
class call_port {
public:
  explicit call_port(const node_core& core)
      : system(core.system), services(core.services), posts(core.posts), pieces(services->capacity().piece_bytes) {}

  piece_outlet outlet() const { return {system, services, posts}; }

  /// Lets `service` get a tick soon, on which the node forgets what nobody uses. An idle node has no timer.
  void plan_sweep(time_ms delay_ms = sweep_delay_ms) {
    if (!is_closed_ && !is_sweep_planned_.exchange(true)) services->tick_later(service, delay_ms);
  }

  /// Logs that a message of a program had no effect.
  void warn(std::string_view event, const identity& other, const std::string& reason) const {
    if (!is_closed_) services->log(log_level::warning, event, {{"peer", to_short_string(other)}, {"reason", reason}});
  }

  /// How often the node looks for proxies that nobody uses, and for senders that a handler has kept. Longer: the
  /// monitor of a sender fires later.
  static constexpr time_ms sweep_delay_ms = 1000;

  caf::actor_system& system;
  const services_ptr services;
  const std::shared_ptr<post_queue> posts;
  piece_store pieces;
  caf::weak_actor_ptr service; ///< is set before the first call

  /// The node stops, and only finishes the transfers that still flow. It takes no new messages of actors.
  std::atomic<bool> is_draining{false};

protected:
  std::atomic<bool> is_sweep_planned_{false}, is_closed_{false};
};

} // namespace hanse::internal
