// Lets unreliable one-way messages wait at their sender while their engine is busy. Part of router.hpp.
//
// After every few MiB for one engine, the router sends it a barrier (call_kind::barrier). The answer confirms that the
// engine has handled all that came before. While too much is unconfirmed, further messages wait here. Nodes have
// answered barriers since Hanse 0.3, so nothing has to be negotiated.
#pragma once

#include "hanse/transport/router/backlog_table.hpp"

#include <list>
#include <unordered_map>

namespace hanse::internal {

class send_windows {
public:
  explicit send_windows(const capacity& limits = {})
      : window_bytes_(limits.one_way_bytes.size() / 2), held_max_(limits.held_one_way_bytes) {}

  /// Whether the message must wait: its window is full, or it is a request behind messages of its own source.
  bool must_wait(const post& p) const;

  /// Keeps a message that must wait. Error, with `p` unchanged: `queue_full`.
  expected<unit> hold(post& p, time_ms now);

  /// Counts a message that leaves. Returns the barrier that must follow it, if one is due.
  std::optional<post> count(const post& p);

  /// Takes the outcome of a barrier, by its token. Returns the barrier's destination.
  identity settle(const answer& a);

  /// Returns the next message for `destination` that may leave now. Pass it to `count`.
  std::optional<post> next(const identity& destination, time_ms now);

  /// Gives up the messages from `source` to `destination`, so that they can leave early. None stands for any.
  std::vector<post> take(const identity& source, const identity& destination, time_ms now);

  /// Returns the messages that have waited too long, and barriers in place of those that were lost or refused.
  struct due {
    std::vector<post> expired, barriers;
  };
  due tick(time_ms now);

  bool holds_any() const noexcept { return !holding_.empty(); }
  void audit() const; ///< see crypto/internal/assertions.hpp

private:
  struct held_post {
    post message;
    time_ms since_ms = 0;
  };
  struct window {
    std::uint64_t sent = 0, marked = 0, confirmed = 0; ///< bytes so far; `marked`: before the last barrier
    std::size_t barriers = 0;                          ///< without an outcome
    std::list<held_post> held;
    std::size_t held_bytes = 0;
    std::map<identity, std::size_t> held_by_source;
  };

  bool is_full(const window& w) const { return w.sent - w.confirmed >= window_bytes_; }
  post barrier_like(const envelope& e, window& w);
  post release(window& w, std::list<held_post>::iterator held, time_ms now);

  std::size_t window_bytes_; ///< unconfirmed for one engine, as `backlog_cost` counts; smaller: slower on long paths
  limit held_max_;
  std::unordered_map<identity, window> windows_;                         ///< by destination; the order never matters
  std::set<identity> holding_;                                           ///< the windows with held messages
  std::map<std::uint64_t, std::pair<identity, std::uint64_t>> barriers_; ///< by token: its window, and what it confirms
  std::uint64_t last_token_ = 0;
  std::size_t forget_at_ = 0; ///< the number of windows at which idle ones are erased
};

} // namespace hanse::internal
