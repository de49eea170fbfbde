// The rules of a call at its caller's end, for callers in all languages. The router then finds the way of the call.
#pragma once

#include "hanse/protocols/wire/call_header.hpp"

#include <deque>
#include <format>
#include <map>

namespace hanse::internal {

/// The receiver knows a repetition by its caller and its key. So a key protects nothing unless the caller `lasts`, that
/// is, has the same identity after a restart. `remedy` says how to get such a caller. Error: `bad_config`.
inline expected<unit> check_caller_with_key(bool lasts, std::string_view remedy) {
  if (lasts) return ok();
  return error{errc::bad_config,
               std::format("an idempotency key needs a caller that is the same after a restart; {}", remedy)};
}

/// Whether a large message may join the `waiting` bytes of a node that has `share` for them. A message of any size fits
/// while the share is almost empty.
inline bool fits_waiting_share(std::size_t waiting, std::size_t size, std::size_t share) {
  return waiting < share / 8 || waiting + size <= share;
}

/// Returns the error for a message or an answer of this size whose pieces have failed with `why`.
inline error error_of_pieces(const error& why, std::size_t size) {
  if (why != errc::unsupported_version && why != errc::unsupported_protocol) return why;
  return {errc::too_long,
          std::format("the message has {} bytes, and this receiver takes {}; send larger data as content", size,
                      body_size_max)};
}

/// The messages that wait behind a *blocker*, which cannot leave yet, such as a message whose pieces are on their way.
/// Messages with the same key keep their order. Not thread-safe.
///
/// A queue exists exactly as long as it has a blocker. The last blocker stays until the queue is empty, so no other
/// thread can overtake a message that `release` has returned.
template <class Key, class Message>
class blocked_queues {
public:
  void block(const Key& key) { ++queues_[key].blockers; }

  /// Returns the queue in which a message must wait, or null if the message may leave.
  std::deque<Message>* find(const Key& key) {
    const auto found = queues_.find(key);
    return found == queues_.end() ? nullptr : &found->second.waiting;
  }

  /// A blocker has left. Send the result and call this again, until it returns none.
  std::optional<Message> release(const Key& key) {
    auto& queue = queues_.at(key);
    if (queue.blockers > 1 || queue.waiting.empty()) {
      if (--queue.blockers == 0) queues_.erase(key);
      return std::nullopt;
    }
    auto next = std::move(queue.waiting.front());
    queue.waiting.pop_front();
    return next;
  }

  bool empty() const noexcept { return queues_.empty(); }

private:
  struct blocked_queue {
    std::deque<Message> waiting;
    std::size_t blockers = 0;
  };
  std::map<Key, blocked_queue> queues_;
};

} // namespace hanse::internal
