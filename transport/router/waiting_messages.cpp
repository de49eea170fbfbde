// See internal/waiting_messages.hpp.
#include "hanse/transport/router/internal/waiting_messages.hpp"

#include "hanse/crypto/internal/assertions.hpp"
#include "hanse/transport/router/router.hpp"

#include <algorithm>

namespace hanse::internal {

bool waiting_messages::hold_for_id(post& p) {
  // Nobody would send a refused answer again, nor a refused reliable message, which enters its stream only with an id.
  // So answers and reliable messages may wait up to the larger limit, `requests`.
  const bool is_answer = p.message.kind == message_kind::reply || p.message.kind == message_kind::fault;
  const auto& places = is_answer || p.reliable ? limits_.requests : limits_.unrouted_messages;
  if (places.is_reached_by(without_id_.size())) return false;
  without_id_.push_back(std::move(p));
  return true;
}

void waiting_messages::hold_for_new_ids(link_batch messages) {
  without_new_ids_.push_back(std::move(messages)); // the pool has bounded them while they waited for the link
}

bool waiting_messages::hold_for_route(envelope& e, time_ms since_ms) {
  if (limits_.unrouted_messages.is_reached_by(unrouted_.size())) return false;
  unrouted_.push_back({std::move(e), since_ms});
  return true;
}

std::vector<unrouted_message> waiting_messages::take_overdue(time_ms now) {
  std::vector<unrouted_message> overdue;
  if (now < sought_ms_ + resolve_again_ms) return overdue; // those that wait for a lookup are overdue all the time
  for (; !unrouted_.empty() && unrouted_.front().since_ms + route_patience_ms <= now; unrouted_.pop_front())
    overdue.push_back(std::move(unrouted_.front()));
  return overdue;
}

void waiting_messages::put_overdue_first(time_ms now) {
  const auto is_overdue = [now](const auto& held) { return held.since_ms + route_patience_ms <= now; };
  if (std::stable_partition(unrouted_.begin(), unrouted_.end(), is_overdue) != unrouted_.begin()) sought_ms_ = now;
}

void waiting_messages::hold_behind(std::vector<std::shared_ptr<const envelope>> earlier, std::function<void()> then,
                                   time_ms now) {
  followers_.push_back({std::move(earlier), now + end_report_delay_max_ms, std::move(then)});
}

std::vector<std::function<void()>> waiting_messages::take_followers(const reliable_unicast& streams, time_ms now,
                                                                    const progress_finder& progress_to) {
  std::vector<std::function<void()>> due;
  if (followers_.empty()) return due;
  for (auto& [earlier, until_ms, then] : followers_) {
    while (!earlier.empty() && !streams.is_under_way(*earlier.back())) earlier.pop_back();
    if (now >= until_ms && progress_to)
      for (const auto& m : earlier)
        if (streams.is_under_way(*m))
          until_ms = std::max(until_ms, progress_to(m->destination) + end_report_delay_max_ms);
    // A message without an id is in no stream yet, so it may be one of those to wait for.
    if ((earlier.empty() && without_id_.empty()) || now >= until_ms) due.push_back(std::exchange(then, {}));
  }
  std::erase_if(followers_, [](const follower& f) { return !f.then; });
  return due;
}

bool waiting_messages::has_capacity_early(const identity& peer, const account& from) const {
  return early_shares_.has_room(peer, 1, from.established);
}

expected<unit> waiting_messages::hold_early(early_for what, inbound& in, const account& from) {
  if (!early_shares_.take(in.peer, 1, from.established))
    return error{errc::queue_full,
                 "too many messages wait until the node is ready for them" + early_shares_.largest_user_in_words()};
  early_[static_cast<std::size_t>(what)].push_back(std::move(in));
  return ok();
}

std::vector<inbound> waiting_messages::take_early(early_for what) {
  auto all = std::exchange(early_[static_cast<std::size_t>(what)], {});
  for (const auto& in : all) early_shares_.give_back(in.peer);
  return all;
}

std::optional<time_ms> waiting_messages::next_timer() const {
  std::optional<time_ms> due;
  if (!unrouted_.empty()) due = std::max(unrouted_.front().since_ms + route_patience_ms, sought_ms_ + resolve_again_ms);
  for (const auto& f : followers_) due = std::min(due.value_or(UINT64_MAX), f.until_ms);
  return due;
}

std::size_t waiting_messages::size() const noexcept {
  return without_id_.size() + unrouted_.size() + early_count();
}

void waiting_messages::audit() const {
  assert_that(early_shares_.used() == early_count(), "each message that has come too early is charged");
}

} // namespace hanse::internal
