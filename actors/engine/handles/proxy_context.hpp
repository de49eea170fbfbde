// What the proxies and gateways of one node share. Each of them keeps the context alive, because a program may keep a
// handle for longer than its node runs.
#pragma once

#include "hanse/actors/base/internal/pieces.hpp"
#include "hanse/actors/base/post_queue.hpp"
#include "hanse/actors/engine/handles/dial_notes.hpp"
#include "hanse/actors/engine/handles/handle_table.hpp"
#include "hanse/actors/engine/handles/outcome_notes.hpp"
#include "hanse/actors/engine/handles/remote_streams.hpp"

namespace hanse::internal {

/// How often the node looks for proxies that nobody uses, and for senders that a handler has kept. Longer: the monitor
/// of a sender fires later.
inline constexpr time_ms handle_sweep_ms = 1000;

/// A congested link reports more often than this, so a longer gap ends a congestion.
inline constexpr time_ms congestion_gap_ms = 10'000;
/// The longest that congested links keep a reference beyond its grace period. Longer: a peer with a slow line can delay
/// the end of unused actors for longer.
inline constexpr time_ms congestion_lag_max_ms = 1'200'000;

/// Thread-safe. It has no lock, because each of its tables has one.
class proxy_context : public std::enable_shared_from_this<proxy_context> {
public:
  proxy_context(node_core& core, handle_rules rules);

  /// Returns the channel for a message that this thread sends through `proxy`. That is the proxy's own, unless the
  /// thread runs a durable turn: a turn takes all that its handler sends, through whichever handle.
  channel& channel_for(const remote_actor& proxy) const;

  piece_outlet outlet() const { return {system, services, posts}; }

  /// Lets `service` call `sweep` soon. A node without handles has no timer.
  void plan_sweep(time_ms delay_ms = handle_sweep_ms);
  void sweep();

  /// A link was congested at that time. References get more time while that lasts. For the router's thread.
  void note_congestion(time_ms at_ms);

  /// Ends all proxies and lets go of all local actors. Idempotent.
  void close();

  /// Logs that a message of a program had no effect.
  void warn(std::string_view event, const identity& other, const std::string& reason) const;

  caf::actor_system& system;
  const services_ptr services;
  const std::shared_ptr<post_queue> posts;

  handle_table handles;
  piece_store pieces;
  remote_streams streams;
  outcome_notes outcomes;
  dial_notes dials;

  // `start_handles` sets these before the first proxy exists.
  std::unique_ptr<channel_factory> channels;
  std::unique_ptr<channel> turns;
  caf::weak_actor_ptr service; ///< gets a tick_atom when `sweep` is due

  /// The node stops, and only finishes the transfers that still flow. It takes no new messages of actors.
  std::atomic<bool> is_draining{false};

private:
  time_ms congested_since_ms_ = 0, congested_until_ms_ = 0; ///< only the router's thread uses these two
  std::atomic<time_ms> lag_ms_{0}, lag_until_ms_{0};        ///< the longest recent congestion, and how long it counts
  std::atomic<bool> is_sweep_planned_{false};
};

} // namespace hanse::internal
