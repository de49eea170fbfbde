// What waits for the engines of this node, and which peers have sent it. Part of router.hpp.
//
// A message that is delivered to an engine exchanges the credit of its link for one of this table, and keeps that until
// it is handled. So a link goes on reading beside a busy engine. Three kinds of messages have limits of their own:
//   requests          are refused beyond the peer's share
//   one-way messages  wait at their sender (send_windows.hpp). This table says when a barrier has passed. If a peer
//                     sends more than its share anyway, its link keeps the credit and so stops reading. If the engine
//                     is stuck, they are refused instead.
//   reliable messages are only counted, because their streams limit them
#pragma once

#include "hanse/protocols/routing/local_messages.hpp"

#include <deque>
#include <map>
#include <set>

namespace hanse::internal {

inline constexpr std::size_t busy_backlog_bytes = 4 << 20; ///< an engine with more is behind
inline constexpr time_ms engine_silence_ms = 10'000;       ///< an engine that finishes nothing for so long is behind
inline constexpr time_ms engine_stuck_ms = 30'000;         ///< after so long, it no longer holds up any link
inline constexpr time_ms backlog_poll_ms = 10;             ///< how often the router looks while it waits for an engine

/// What a message, or a burst of `count`, counts as at both ends.
inline std::size_t backlog_cost(const envelope& e, std::size_t count) {
  return e.body.size() + count * message_overhead_bytes;
}

class backlog_table {
public:
  explicit backlog_table(const capacity& limits = {});

  /// Charges a message to the share of `from`, and replaces its credit. A cost that is added to the new credit says
  /// that the engine has refused the message as late. Error, with `in` unchanged: `queue_full`.
  /// `is_local`: it comes from this node, whose one-way messages are never refused.
  expected<unit> charge(const actor_address& to, inbound& in, const account& from, bool is_local, time_ms now);

  /// Keeps a barrier until these receivers have handled the one-way messages that its peer has sent so far. Returns
  /// false, and keeps nothing, if they have. Error: `queue_full`.
  expected<bool> keep_barrier(const std::vector<actor_address>& receivers, const inbound& barrier, time_ms now);
  std::vector<inbound> take_passed_barriers(time_ms now);
  std::size_t window_bytes() const { return one_way_max_.size() / 2; } ///< that a peer should leave unconfirmed

  engine_backlog of(const identity& engine, time_ms now) const;
  std::size_t bytes_of(const identity& peer) const; ///< for all engines
  bool owes_outcomes() const;                       ///< whether a message that a stop waits for is not handled yet

  /// Lets links read on, and reports the engines that are behind or have just caught up.
  void tick(time_ms now, std::vector<std::pair<identity, engine_backlog>>& reports);
  std::optional<time_ms> next_timer() const;

private:
  enum kind : std::uint8_t { request, one_way, reliable };

  /// Credits return in any thread.
  struct tally {
    std::array<std::atomic<std::size_t>, 3> bytes = {};      ///< by kind
    std::array<std::atomic<std::uint64_t>, 3> outcomes = {}; ///< messages that a stop waits for, by kind
    std::atomic<std::uint64_t> finished = 0, late = 0;

    std::size_t total() const { return bytes[request] + bytes[one_way] + bytes[reliable]; }
  };
  struct share {
    tally own;
    std::shared_ptr<tally> of_engine, of_peer, of_all;
    std::uint64_t arrived_one_way_bytes = 0; ///< so far
    std::int64_t least_age_ms = 0;           ///< of a reliable message at its arrival, since the share last had none
  };
  struct kept_barrier {
    inbound barrier;
    time_ms expires_ms = 0;
    std::vector<std::pair<std::shared_ptr<share>, std::uint64_t>> marks; ///< with their `arrived_one_way_bytes`
  };
  struct entry {
    std::shared_ptr<tally> all = std::make_shared<tally>();
    std::uint64_t arrived = 0, refused = 0;
    std::uint64_t seen_finished = 0, seen_refusals = 0;
    time_ms progress_ms = 0, refused_ms = 0;
    std::uint32_t times_behind = 0; ///< at so many looks in a row
  };
  struct stalled_link {
    std::vector<credit_ptr> credits;
    bool is_established = false;
  };
  using share_key = std::pair<actor_address, identity>;

  bool has_room(const share& s, kind k, std::size_t size, bool is_established) const;
  identity largest_sender(const actor_address& to) const;
  static void notice_progress(entry& e, time_ms now);
  static engine_backlog backlog_of(entry e, time_ms now);
  std::shared_ptr<share>& share_of(const share_key& key);
  void forget_idle();

  const limit engine_max_, one_way_max_, all_max_;
  const std::shared_ptr<tally> all_ = std::make_shared<tally>();
  std::map<actor_address, entry> engines_;
  std::map<share_key, std::shared_ptr<share>> shares_;
  std::map<identity, std::shared_ptr<tally>> peers_;
  std::map<share_key, stalled_link> stalled_;
  std::map<share_key, std::deque<kept_barrier>> barriers_; ///< by their first receiver with a backlog
  std::set<actor_address> watched_;                        ///< engines that may be behind
  std::size_t forget_at_ = 0;                              ///< the number of shares at which idle ones are erased
  time_ms polled_ms_ = 0, looked_ms_ = 0;
};

} // namespace hanse::internal
