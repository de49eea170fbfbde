// What the proxies and gateways of one node share. Each of them keeps the context alive, because a program may keep a
// handle for longer than its node runs.
#pragma once

#include "hanse/actors/engine/handles/dial_notes.hpp"
#include "hanse/actors/engine/handles/handle_table.hpp"
#include "hanse/actors/engine/handles/outcome_notes.hpp"
#include "hanse/actors/engine/handles/remote_streams.hpp"
#include "hanse/actors/port/call_port.hpp"

namespace hanse::internal {

/// A congested link reports more often than this, so a longer gap ends a congestion.
inline constexpr time_ms congestion_gap_ms = 10'000;
/// The longest that congested links keep a reference beyond its grace period. Longer: a peer with a slow line can delay
/// the end of unused actors for longer.
inline constexpr time_ms congestion_lag_max_ms = 1'200'000;

/// Thread-safe. It has no lock, because each of its tables has one.
class proxy_context : public call_port, public std::enable_shared_from_this<proxy_context> {
public:
  proxy_context(node_core& core, handle_rules rules);

  /// Returns the channel for a message that this thread sends through `proxy`. That is the proxy's own, unless the
  /// thread runs a durable turn: a turn takes all that its handler sends, through whichever handle.
  channel& channel_for(const remote_actor& proxy) const;

  void sweep(); ///< see call_port::plan_sweep

  /// A link was congested at that time. References get more time while that lasts. For the router's thread.
  void note_congestion(time_ms at_ms);

  /// Ends all proxies and lets go of all local actors. Idempotent.
  void close();

  handle_table handles;
  remote_streams streams;
  outcome_notes outcomes;
  dial_notes dials;

  // `start_handles` sets these before the first proxy exists.
  std::unique_ptr<channel_factory> channels;
  std::unique_ptr<channel> turns;

private:
  time_ms congested_since_ms_ = 0, congested_until_ms_ = 0; ///< only the router's thread uses these two
  std::atomic<time_ms> lag_ms_{0}, lag_until_ms_{0};        ///< the longest recent congestion, and how long it counts
};

} // namespace hanse::internal
