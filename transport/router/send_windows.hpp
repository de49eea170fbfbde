// Lets unreliable one-way messages wait at their sender while their engine is busy. Part of router.hpp.
// This is back-pressure for each receiver. The congestion window of a link is another thing (link/send_window.hpp).
//
// After every few MiB for one receiver, the router sends it a barrier (call_kind::barrier without a sender). The answer
// confirms that all that came before is handled. While too much is unconfirmed, further messages wait here. All nodes
// answer barriers, so nothing has to be negotiated. An early barrier asks how much the receiver's
// node has room for, and confirms nothing.
#pragma once

#include "hanse/transport/router/backlog_table.hpp"

#include <list>
#include <unordered_map>

namespace hanse::internal {

/// The `handler` in the header of a barrier that is answered at once.
inline constexpr std::uint64_t asks_for_window_size = 1;

/// An engine, an actor that is no engine, or the engines of one member that serve a domain.
struct window_receiver {
  identity destination;
  identity member = {};
  reference ref = {};
  friend auto operator<=>(const window_receiver&, const window_receiver&) = default;
};

window_receiver window_receiver_of(const post& p);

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

  /// Takes the outcome of a barrier, by its token. Returns the barrier's receiver.
  window_receiver settle(const answer& a);

  /// Returns the next message for `to` that may leave now. Pass it to `count`.
  std::optional<post> next(const window_receiver& to, time_ms now);

  /// Gives up the messages from `source`, so that they can leave early. None stands for any.
  std::vector<post> take(const identity& source, time_ms now);

  /// The same, unless their receiver has no room for them. Without a `destination`, it looks at all receivers.
  std::vector<post> take_fitting(const identity& source, const identity& destination, time_ms now);

  /// Returns the receivers for which messages from `source` wait.
  std::vector<window_receiver> receivers_of(const identity& source, const identity& destination = {}) const;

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
    std::size_t size = 0;                              ///< 0 until the receiver's node was asked
    bool has_asked = false;
    std::size_t barriers = 0; ///< without an outcome
    std::list<held_post> held;
    std::size_t held_bytes = 0;
    std::map<identity, std::size_t> held_by_source;
  };

  struct open_barrier {
    window_receiver to;
    std::uint64_t mark = 0; ///< what it confirms
  };
  struct receiver_hash {
    std::size_t operator()(const window_receiver& r) const noexcept {
      const auto of_ref = r.ref ? std::hash<std::string_view>{}(as_text(r.ref.bytes)) : 0;
      return std::hash<identity>{}(r.member ? r.member : r.destination) ^ of_ref;
    }
  };

  std::size_t size_of(const window& w) const;
  bool is_full(const window& w) const { return w.sent - w.confirmed >= size_of(w); }
  post barrier_like(const envelope& e, const window_receiver& to, window& w, bool asks_for_size = false);
  void take_of(const identity& source, const window_receiver& to, time_ms now, std::vector<post>& taken);
  post release(const window_receiver& to, window& w, std::list<held_post>::iterator held, time_ms now);

  std::size_t window_bytes_; ///< unconfirmed for one engine, as `backlog_cost` counts; smaller: slower on long paths
  limit held_max_;
  std::unordered_map<window_receiver, window, receiver_hash> windows_; ///< the order never matters
  std::set<window_receiver> holding_;                                  ///< the windows with held messages
  std::map<std::uint64_t, open_barrier> barriers_;                     ///< by token
  std::uint64_t last_token_ = 0;
  std::size_t forget_at_ = 0; ///< the number of windows at which idle ones are erased
};

} // namespace hanse::internal
