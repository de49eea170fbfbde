// The unreliable requests of other nodes that have arrived here, and whose answers have not left yet. After a link has
// broken, a caller's node asks which of its calls are among them, and ends the others. See lost_calls.cpp.
//
// Invariant: `may_owe` errs only towards true, so no caller gives up an answer that will come.
#pragma once

#include "hanse/protocols/routing/local_messages.hpp"

#include <deque>
#include <unordered_map>

namespace hanse::internal {

/// Further requests are not recorded, and calls that were lost meanwhile wait for their timeouts.
inline constexpr std::size_t owed_answers_max = 65'536, owed_answers_per_peer_max = 16'384;

/// How long a caller's newest id is kept apart from those of other peers, whose clocks may be ahead.
inline constexpr time_ms caller_memory_ms = 60'000;

class owed_answers {
public:
  // Both take any message, and ignore those that do not concern an unreliable request.
  void note_arrival(const identity& peer, const envelope& e, time_ms now);
  void note_leaving(const identity& peer, const envelope& e, time_ms now);

  bool may_owe(const identity& peer, message_id request, time_ms now) const;

  /// Returns an id above which no request of the peer has arrived, unless the record is incomplete.
  std::optional<message_id> newest_of(const identity& peer, time_ms now) const;

  /// Forgets the requests that have expired without an answer.
  void sweep(time_ms now);

private:
  struct open_request {
    message_id id = 0;
    time_ms until_ms = 0;
  };
  struct of_peer {
    std::deque<open_request> open; ///< by id; requests come at the back, and mostly end near the front
    time_ms incomplete_until_ms = 0;
    message_id newest = 0;
    time_ms is_caller_until_ms = 0;
  };

  std::unordered_map<identity, of_peer> peers_;
  std::size_t size_ = 0;            ///< requests of all peers
  time_ms incomplete_until_ms_ = 0; ///< for all peers
  message_id newest_forgotten_ = 0; ///< of the peers that have no entry, and of the requests that were not recorded
};

} // namespace hanse::internal
