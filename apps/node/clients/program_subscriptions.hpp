// The subscriptions of programs at the client socket. A program may use a new connection for each request, so it proves
// that a subscription is its own by knowing the number. The node's own numbers are small, so a program gets a random
// one.
#pragma once

#include "hanse/actors/base/locks.hpp"
#include "hanse/actors/topics.hpp"

#include <map>

namespace hanse::app {

/// Thread-safe.
class program_subscriptions {
public:
  /// Subscribes, and returns the number for the program. Errors: `table_full`, and those of node_topics::open.
  expected<std::uint64_t> open(node_topics& topics, subscribe_request request, time_ms now);

  /// Returns the node's subscription for a program's number. Error: `not_found`.
  expected<topic_subscription> find(std::uint64_t number, time_ms now);

  /// Ends the subscription with this number, if there is one.
  void close(node_topics& topics, std::uint64_t number);

private:
  struct entry {
    topic_subscription subscription = 0;
    time_ms used_ms = 0;
    std::weak_ptr<void> holder; ///< see subscribe_request
  };

  internal::checked_mutex mutex_;
  std::map<std::uint64_t, entry> by_number_ HANSE_GUARDED_BY(mutex_);
};

} // namespace hanse::app
