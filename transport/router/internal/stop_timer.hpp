// Decides how long a node that stops waits for its undelivered messages: until none of them has moved for a timeout.
//
// A message moves when its peer confirms it, while the peer's link makes progress, or while the peer is only paused
// (link_stop.hpp). Only the peers for which messages still wait count. So traffic with a healthy peer does not make the
// node wait longer for a dead one.
//
// The request table knows most of these messages. An answer has no entry there, so a stop lists such messages here.
#pragma once

#include "hanse/protocols/wire/envelope.hpp"

#include <algorithm>
#include <map>

namespace hanse::internal {

/// A peer can fake the progress of its link, so that counts only for so long after it has last confirmed a message.
/// Shorter: a stop gives up a message of 960 KiB on a line of 16 kbit/s.
inline constexpr time_ms stop_unconfirmed_max_ms = 600'000;

/// The next part of a transfer reaches the router within this time after the last one was confirmed.
inline constexpr time_ms next_part_ms = 100;

class stop_timer {
public:
  void begin(time_ms now, time_ms timeout_ms) {
    began_ms_ = now;
    timeout_ms_ = timeout_ms;
    deadline_ms_ = now + timeout_ms;
  }

  bool has_begun() const noexcept { return timeout_ms_ != 0; }

  /// Whether the first timeout has passed, after which only progress keeps the node running.
  bool is_extended(time_ms now) const noexcept { return has_begun() && now >= began_ms_ + timeout_ms_; }

  /// `peer` has confirmed a message that the stop waits for.
  void confirmed(const identity& peer, time_ms now) {
    confirmed_ms_[peer] = now;
    deadline_ms_ = std::max(deadline_ms_, now + next_part_ms);
  }

  /// Moves the deadline for a message that still waits for `peer`, whose link has last made progress at that time.
  void extend_for(const identity& peer, time_ms link_progress_ms) {
    const auto known = confirmed_ms_.find(peer);
    const auto last_ms = known == confirmed_ms_.end() ? began_ms_ : known->second;
    const auto moved_ms = std::clamp(link_progress_ms, last_ms, last_ms + stop_unconfirmed_max_ms);
    deadline_ms_ = std::max(deadline_ms_, moved_ms + timeout_ms_);
  }

  time_ms deadline_ms() const noexcept { return deadline_ms_; }

  void await(message_id id, const identity& peer) { awaited_.emplace(id, peer); }
  const std::map<message_id, identity>& awaited() const noexcept { return awaited_; }

  /// These end the wait for a message. They do nothing if it is not awaited.
  void delivered(message_id id, time_ms now) {
    if (const auto found = awaited_.extract(id)) confirmed(found.mapped(), now);
  }
  void failed(message_id id) { lost_ += awaited_.erase(id); }
  void forget(message_id id) { awaited_.erase(id); } ///< nobody is left who wants it

  void note_loss() noexcept { ++lost_; }
  std::size_t lost() const noexcept { return lost_; } ///< messages that have failed since the stop began

private:
  time_ms began_ms_ = 0, timeout_ms_ = 0, deadline_ms_ = 0;
  std::map<identity, time_ms> confirmed_ms_; ///< by peer
  std::map<message_id, identity> awaited_;   ///< with the node of its destination
  std::size_t lost_ = 0;
};

} // namespace hanse::internal
