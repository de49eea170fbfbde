// The messages that the router cannot pass on yet. ../waiting.md says what releases each kind, and what overtakes it.
//
// Invariants: each kind keeps the order of its arrival, except that each follower leaves when its own streams allow. A
// message that finds no room is left unchanged with the caller. Each message that has come early is charged to its
// peer, once.
#pragma once

#include "hanse/protocols/unicast/reliable_unicast.hpp"
#include "hanse/protocols/wire/quota.hpp"
#include "hanse/transport/router/router_scope.hpp"

#include <array>
#include <deque>

namespace hanse::internal {

struct unrouted_message {
  envelope message;
  time_ms since_ms = 0;
};

/// What a message that has arrived may have to wait for.
enum class early_for : std::uint8_t { replay_mark, engine, domains };

class waiting_messages {
public:
  /// `limits` must outlive this object.
  explicit waiting_messages(const capacity& limits) : limits_(limits), early_shares_(limits.early_messages) {}

  // --- for a lease of ids ---
  bool hold_for_id(post& p);                  ///< false: no room
  void hold_for_new_ids(link_batch messages); ///< their node has restarted, and refuses the ids that they have
  std::deque<post> take_without_id() { return std::exchange(without_id_, {}); }
  std::vector<link_batch> take_without_new_ids() { return std::exchange(without_new_ids_, {}); }
  bool lacks_first_ids() const noexcept { return !without_id_.empty(); }
  bool lacks_ids() const noexcept { return lacks_first_ids() || !without_new_ids_.empty(); }

  // --- for a route ---
  bool hold_for_route(envelope& e, time_ms since_ms); ///< false: no room
  const std::deque<unrouted_message>& unrouted() const noexcept { return unrouted_; }
  std::deque<unrouted_message> take_unrouted() { return std::exchange(unrouted_, {}); }
  /// Takes those that have waited for route_patience_ms. Call `put_overdue_first` if any of them was held again.
  std::vector<unrouted_message> take_overdue(time_ms now);
  void put_overdue_first(time_ms now);

  // --- behind reliable messages ---
  bool has_capacity_behind_streams() const { return !limits_.unrouted_messages.is_reached_by(followers_.size()); }
  /// Keeps `then` until the streams have ended these messages, or their links have made no progress for
  /// end_report_delay_max_ms.
  void hold_behind(std::vector<std::shared_ptr<const envelope>> earlier, std::function<void()> then, time_ms now);
  using progress_finder = std::function<time_ms(const identity& destination)>; ///< see path_state::progress_ms
  std::vector<std::function<void()>> take_followers(const reliable_unicast& streams, time_ms now,
                                                    const progress_finder& progress_to = {});

  // --- arrivals for which the node is not ready ---
  bool has_capacity_early(const identity& peer, const account& from) const;
  expected<unit> hold_early(early_for what, inbound& in, const account& from); ///< error: `queue_full`
  std::vector<inbound> take_early(early_for what);
  bool holds_early(early_for what) const noexcept { return !early_[static_cast<std::size_t>(what)].empty(); }

  std::optional<time_ms> next_timer() const; ///< for `take_overdue` and `take_followers`
  std::size_t size() const noexcept;         ///< of those without an id or a route, and of the early ones
  void audit() const;                        ///< see crypto/internal/assertions.hpp

private:
  struct follower {
    std::vector<std::shared_ptr<const envelope>> earlier;
    time_ms until_ms = 0;
    std::function<void()> then;
  };

  std::size_t early_count() const noexcept { return early_[0].size() + early_[1].size() + early_[2].size(); }

  const capacity& limits_;
  std::deque<post> without_id_;
  std::vector<link_batch> without_new_ids_;
  std::deque<unrouted_message> unrouted_; ///< in order of since_ms
  time_ms sought_ms_ = 0;                 ///< when overdue messages last went on waiting for a lookup
  std::vector<follower> followers_;
  std::array<std::vector<inbound>, 3> early_; ///< by `early_for`
  quota<> early_shares_;
};

} // namespace hanse::internal
