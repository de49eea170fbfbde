// When the monitor of an engine on another node fires. It does so in these cases, and in no others:
//   its node reports its end                        `hear`
//   its node has had no link for down_after_ms      `tend`
//   its node has taken this one for gone            `hear`; only with hanse::remoting, and no session
//   a reliable call finds its end's advert            `engine_is_down`; only with hanse::remoting
//   it is not durable, and has started anew         `hear`, `link_up`, `engine_moved` or `notice_new_adverts`
//
// Invariants: an engine that is reported gone is no longer watched. Only the node at which an engine is watched can
// report its end. watch_table.hpp has the data and the messages.
#pragma once

#include "hanse/transport/router/internal/identity_lookup.hpp"
#include "hanse/transport/router/internal/link_table.hpp"
#include "hanse/transport/router/watch_table.hpp"

namespace hanse::internal {

/// What the caller must do, in this order.
struct monitor_effects {
  std::vector<std::pair<identity, const char*>> give_up; ///< the calls to these engines, and why
  std::vector<engine_gone> gone;
  bool routes_again = false; ///< messages without a route may have waited for one of these engines
  std::vector<std::pair<identity, monitor_message>> tell;
  std::vector<identity> hurry; ///< the dials to these nodes
  std::vector<search_request> seek;
};

class monitors {
public:
  /// `known` and `links` must outlive this object.
  monitors(const identity& self, const directory& known, const link_table& links, const limit& most)
      : self_(self), known_(known), links_(links), table_(most) {}

  bool watch(const identity& engine, time_ms now, monitor_effects& fx); ///< false: too many are watched
  void release_handle(const identity& engine, time_ms now) { table_.release_handle(engine, now); }
  void unwatch(const identity& engine); ///< a session has reported its end
  bool is_watched(const identity& engine) const { return table_.is_watched(engine); }
  bool was_reached(const identity& engine) const { return table_.was_reached(engine); } ///< by a link to its node

  // --- news of engines ---
  void hear(const monitor_message& report, const identity& from, monitor_effects& fx); ///< of an end or a restart
  void engine_is_down(const identity& engine, const error& why, bytes exit_reason, monitor_effects& fx);
  void engine_moved(const identity& engine, const identity& node, time_ms now, monitor_effects& fx);
  void notice_new_adverts(monitor_effects& fx);
  void place_watches(time_ms now, monitor_effects& fx); ///< of the engines whose nodes were unknown

  // --- news of links ---
  bool link_up(const identity& node, monitor_effects& fx); ///< returns whether the node has restarted
  void peer_up(const identity& node, monitor_effects& fx);
  void tell_of_break(const identity& node, monitor_effects& fx); ///< call it when the node has been greeted
  void peer_down(const identity& node, time_ms now, monitor_effects& fx);

  // --- time ---
  bool needs_tending() const { return table_.waits(); }
  void tend(time_ms now, monitor_effects& fx);
  std::optional<time_ms> next_renewal() const;
  void renew(time_ms now, monitor_effects& fx); ///< does nothing before it is due

  void audit() const { table_.audit(); }

private:
  bool ends_at_loss() const { return known_.options().ends_at_loss; }
  identity reporter_of(const identity& watched) const;
  void watch_at(const identity& engine, const identity& node, time_ms now, monitor_effects& fx);
  bool note_link(const identity& engine, const identity& node);
  void hear_of_break(const identity& node, monitor_effects& fx);
  void state_is_lost(const identity& engine, const char* why, monitor_effects& fx);
  void lose_touch(const identity& engine, const char* why, monitor_effects& fx);
  void give_up_calls(const identity& engine, const char* why, monitor_effects& fx) const;

  const identity self_;
  const directory& known_;
  const link_table& links_;
  watch_table table_;
  time_ms renewed_ms_ = 0;
};

} // namespace hanse::internal
