// The events that wait for subscribers, and their bound on memory. If the queues are full, the longest ones lose their
// oldest unreliable events. Events of a log are never dropped; the log is just not read. See topic_shell.hpp.
#include "hanse/actors/base/internal/memory_bound.hpp"
#include "hanse/actors/topics/topic_shell.hpp"

#include <algorithm>

namespace hanse {

namespace {

constexpr std::size_t queued_bytes_min = 8 << 20; ///< holds the largest event
constexpr std::size_t shared_body_min = 1024;     ///< a smaller body counts for each subscriber, which saves a look-up
constexpr time_ms active_fetcher_ms = 10'000;     ///< a subscriber that has fetched within this time is still there

} // namespace

/// An eighth of the node's bound on memory.
std::size_t topic_shell::queued_bytes_max() const {
  return std::max(queued_bytes_min, core_->services->capacity().all_backlog_bytes.size() / 2);
}

/// Without a bound on memory, the mailbox of a slow listener takes all events.
bool topic_shell::paces_listeners() const {
  static const auto unbounded = internal::capacity{}.all_backlog_bytes.size();
  return core_->services->capacity().all_backlog_bytes.size() < unbounded;
}

void topic_shell::enqueue(std::uint64_t token, subscription& s, topic_delivery item) {
  if (s.listener && s.events.empty() && (s.unanswered == 0 || item.is_kept || !paces_listeners()))
    return to_listeners_[token].push_back(std::move(item));
  const auto size = item.body.size();
  const bool is_counted = size >= shared_body_min && body_holders_[item.body.view().data()]++ != 0;
  queued_bytes_ += sizeof item + (is_counted ? 0 : size);
  s.bytes += size;
  s.events.push_back(std::move(item));
  const auto bytes_max = internal::fit_into_part(topic_fetch_bytes_max, core_->services->capacity(), 2);
  while (!s.listener && (s.events.size() > topic_fetch_events_max || s.bytes > bytes_max) && drop_oldest(s)) {
  }
  if (queued_bytes_ > queued_bytes_max()) shorten_queues();
  if (s.waiting) fetchable_.insert(token);
}

topic_delivery topic_shell::dequeue(subscription& s, const std::deque<topic_delivery>::iterator& item) {
  auto taken = std::move(*item);
  s.events.erase(item);
  const auto size = taken.body.size();
  const auto holders = size >= shared_body_min ? body_holders_.find(taken.body.view().data()) : body_holders_.end();
  const bool stays = holders != body_holders_.end() && --holders->second != 0;
  if (holders != body_holders_.end() && !stays) body_holders_.erase(holders);
  queued_bytes_ -= sizeof taken + (stays ? 0 : size);
  s.bytes -= size;
  return taken;
}

/// Returns false if the subscription has no unreliable event.
bool topic_shell::drop_oldest(subscription& s) {
  const auto oldest = std::ranges::find_if(s.events, [](const auto& e) { return !e.is_kept && !e.notice; });
  if (oldest == s.events.end()) return false;
  dequeue(s, oldest);
  ++s.missed;
  return true;
}

/// Frees an eighth of the capacity at once, because it has to look at all subscriptions.
void topic_shell::shorten_queues() {
  const auto size_of = [](const subscription& s) { return s.bytes + s.events.size() * sizeof(topic_delivery); };
  std::size_t size_max = 0;
  for (const auto& [token, s] : subscriptions_) size_max = std::max(size_max, size_of(s));
  while (size_max > 0 && queued_bytes_ > queued_bytes_max() / 8 * 7) {
    size_max = size_max / 8 * 7;
    for (auto& [token, s] : subscriptions_)
      while (size_of(s) > size_max && drop_oldest(s)) {
      }
  }
}

/// Returns how many bytes to read from a log for this subscriber. In the last half of the capacity, the node does not
/// read ahead. In the last quarter, it first ends the idle subscriptions, because their cursors lose nothing.
std::size_t topic_shell::room_to_read(subscription& s) {
  if (s.bytes > topic_answer_bytes_max || s.events.size() > topic_fetch_events_max / 8) return 0;
  if (s.listener || queued_bytes_ < queued_bytes_max() / 2)
    return std::min(topic_answer_bytes_max, core_->services->capacity().queued_event_bytes.size() / 8);
  const auto is_active = [this](const subscription& other) {
    return other.listener || other.waiting || now() < other.fetched_ms + active_fetcher_ms;
  };
  const auto is_full = [this] { return queued_bytes_ >= queued_bytes_max() / 4 * 3; };
  s.is_starved = true;
  if (!s.events.empty() || !is_active(s)) return 0;
  if (is_full()) send_events();
  for (auto next = subscriptions_.begin(); next != subscriptions_.end() && is_full();) {
    auto& [token, other] = *next++;
    if (!other.events.empty() && !is_active(other)) unsubscribe(token);
  }
  return is_full() ? 0 : 1;
}

} // namespace hanse
