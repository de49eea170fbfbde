#include "hanse/node/clients/program_subscriptions.hpp"

#include "hanse/actors/subscription_limits.hpp"
#include "hanse/control/requests/topics.hpp"

namespace hanse::app {

namespace {

/// The other half is for the owner and the engines.
constexpr std::size_t program_subscriptions_max = topic_subscriptions_max / 2;

} // namespace

expected<std::uint64_t> program_subscriptions::open(node_topics& topics, subscribe_request request, time_ms now) {
  const auto holder = request.holder;
  HANSE_TRY(const auto subscription, topics.open(std::move(request))); // unlocked, or `find` would block the socket
  const internal::mutex_lock lock{mutex_};
  std::erase_if(by_number_, [&](const auto& known) {
    const bool is_idle = known.second.holder.expired() && known.second.used_ms + 2 * time_ms{topic_fetch_idle_ms} < now;
    if (is_idle) topics.unsubscribe(known.second.subscription);
    return is_idle;
  });
  if (by_number_.size() >= program_subscriptions_max) {
    topics.unsubscribe(subscription);
    return error{errc::table_full, "the node's programs have " + std::to_string(program_subscriptions_max) +
                                       " subscriptions; end some of them"};
  }
  system_random random;
  while (true) {
    const auto number = 1 + random.below(subscription_number_max);
    if (by_number_.emplace(number, entry{subscription, now, holder}).second) return number;
  }
}

expected<topic_subscription> program_subscriptions::find(std::uint64_t number, time_ms now) {
  const internal::mutex_lock lock{mutex_};
  const auto found = by_number_.find(number);
  if (found == by_number_.end()) return error{errc::not_found, "no such subscription (any more): subscribe again"};
  found->second.used_ms = now;
  return found->second.subscription;
}

void program_subscriptions::close(node_topics& topics, std::uint64_t number) {
  const internal::mutex_lock lock{mutex_};
  if (const auto ended = by_number_.extract(number)) topics.unsubscribe(ended.mapped().subscription);
}

} // namespace hanse::app
