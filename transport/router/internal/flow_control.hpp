// Which one-way messages of this node wait for a busy engine elsewhere. send_windows.hpp has the windows and their
// barriers, and backlog_table.hpp the receiver's side.
//
// Each post that a function returns is free to leave: pass it to `count`, send it, and then send the barrier.
//
// Invariants: the messages that wait for one receiver leave in the order of each source. Nothing waits while the node
// stops. An engine that ends *lingers*: its key stays for as long as its messages wait, and no node hears of its end
// before them.
#pragma once

#include "hanse/transport/router/directory.hpp"
#include "hanse/transport/router/internal/link_table.hpp"
#include "hanse/transport/router/send_windows.hpp"

namespace hanse::internal {

class flow_control {
public:
  /// `known` and `links` must outlive this object. The answers to barriers go to `own`.
  flow_control(const directory& known, const link_table& links, receiver own, const capacity& limits)
      : known_(known), links_(links), own_(std::move(own)), windows_(limits) {}

  std::vector<post> take_along(const post& p, time_ms now); ///< the messages that should leave before `p`
  bool must_wait(const post& p) const { return !is_stopping_ && windows_.must_wait(p); }
  expected<unit> hold(post& p, time_ms now) { return windows_.hold(p, now); } ///< error: `queue_full`
  std::optional<post> count(const post& p); ///< returns the barrier that must follow it, if one is due

  // --- what releases messages ---
  window_receiver settle(const answer& barrier) { return windows_.settle(barrier); } ///< call `next` with the result
  std::optional<post> next(const window_receiver& to, time_ms now) { return windows_.next(to, now); }
  std::vector<post> take(const identity& source, time_ms now) { return windows_.take(source, now); } ///< none: any
  void wind_down() { is_stopping_ = true; }

  struct due {
    std::vector<post> expired;
    /// Windows whose barriers were lost or refused. Send the new barrier, if there is one, and then call `next`.
    std::vector<std::pair<window_receiver, std::optional<post>>> stalled;
  };
  bool holds_any() const noexcept { return windows_.holds_any(); } ///< then `tend` is needed
  due tend(time_ms now);

  // --- engines that end ---
  std::vector<post> let_linger(const key_pair& engine,
                               time_ms now);                      ///< returns those that their receivers have room for
  const key_pair* key_of_lingering(const identity& engine) const; ///< null if it does not linger
  bool defers_end(const identity& engine, const identity& watcher); ///< if so, `take_due_ends` will name the two
  std::vector<std::pair<identity, identity>> take_due_ends();       ///< engines and their watchers
  std::set<identity> stop_lingering(const identity& engine);        ///< it runs again; returns the deferred watchers

  void audit() const { windows_.audit(); }

private:
  struct lingering_sender {
    key_pair key;
    std::set<identity> late_watchers = {};
  };

  identity node_of(const window_receiver& to) const;
  bool holds_for(const identity& node, const identity& engine) const;
  bool prepare(post& barrier);

  const directory& known_;
  const link_table& links_;
  const receiver own_;
  send_windows windows_;
  std::map<identity, lingering_sender> lingering_;
  bool is_stopping_ = false;
};

} // namespace hanse::internal
