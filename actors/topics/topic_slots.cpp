// Frees the places of topics in which this node has only published. It leaves a topic only when places run short,
// because the events in memory go with it, and a publisher that returns begins a new chain. See topic_shell.hpp.
#include "hanse/actors/topics/topic_logs.hpp"

#include <algorithm>

namespace hanse {

namespace {

constexpr std::size_t hand_overs_max = 16; ///< topics whose nodes are asked for a receipt in one search

/// Returns the entries of one topic in a map by topic and publisher.
auto entries_of(auto& by_publisher, const identity& topic) {
  const auto first = by_publisher.lower_bound({topic, identity{}});
  const auto is_later = [&topic](const auto& entry) { return entry.first.first != topic; };
  return std::pair{first, std::find_if(first, by_publisher.end(), is_later)};
}

bool has_entries_of(const auto& by_publisher, const identity& topic) {
  const auto [first, end] = entries_of(by_publisher, topic);
  return first != end;
}

} // namespace

bool topic_shell::publishing::has_room_for(const identity& topic) const {
  return shell_.machine().has_room_for(topic) && publishers_.size() < topic_publishers_here_max;
}

bool topic_shell::publishing::make_room_for(const identity& topic) {
  return leave_idlest(0, [&] { return has_room_for(topic); });
}

void topic_shell::publishing::keep_spare_places() {
  if (!shell_.machine().is_crowded() || shell_.now() < survey_ms_) return;
  survey_ms_ = shell_.now() + topic_idle_survey_ms;
  leave_idlest(topic_idle_ms, [this] { return !shell_.machine().is_crowded(); });
}

void topic_shell::publishing::await_room(const publisher_key& key, publication first) {
  if (held_count_ >= topic_held_max) return finish(first, error{errc::queue_full, "events that wait for a place"});
  ++held_count_;
  held_[key].push_back(std::move(first));
  placeless_[key] = shell_.now() + topic_receipt_ms + topic_hand_over_ms;
  shell_.finish_burst();
}

void topic_shell::publishing::publish_placed() {
  const error no_place{errc::table_full, "this node takes part in too many topics whose events no other node has "
                                         "confirmed; start their log replicas, or see `hanse topic show`"};
  bool may_have_slot = true;
  for (const auto& [key, until_ms] : std::exchange(placeless_, {})) {
    may_have_slot = may_have_slot && make_room_for(key.first);
    if (may_have_slot)
      publish_held(key, ok());
    else if (shell_.now() >= until_ms)
      publish_held(key, no_place);
    else
      placeless_.emplace(key, until_ms);
  }
}

/// Leaves the topics that have been unused for the longest time, and for at least `idle_ms`, until that `is_enough`.
/// Returns false if it is not, and a topic stays only because its events are under way.
bool topic_shell::publishing::leave_idlest(time_ms idle_ms, const std::function<bool()>& is_enough) {
  if (is_enough()) return true;
  auto& machine = shell_.machine();
  const auto now = shell_.now();
  shell_.run([&](auto& out) { machine.flush(now, out); });
  std::vector<std::pair<time_ms, identity>> by_last_use;
  for (const auto& [key, p] : publishers_) {
    if (by_last_use.empty() || by_last_use.back().second != key.first) by_last_use.emplace_back(0, key.first);
    by_last_use.back().first = std::max(by_last_use.back().first, p.used_ms);
  }
  std::ranges::sort(by_last_use);
  std::size_t unsettled = 0;
  for (const auto& entry : by_last_use) {
    const auto used_ms = entry.first;
    const auto& topic = entry.second;
    if (now < used_ms + idle_ms) break;
    auto users = machine.company_of(topic).subscribers;
    std::erase(users, topic_log_token);
    const bool frees_place = users.empty() && !shell_.logs_->keeps(topic);
    if (!frees_place && publishers_.size() < topic_publishers_here_max) continue;
    if (is_settled(topic, used_ms))
      leave(topic);
    else if (++unsettled <= hand_overs_max && !shell_.logs_->find(topic))
      shell_.run([&](auto& out) { machine.hand_over(topic, now, out); });
    if (is_enough()) return true;
  }
  return unsettled == 0;
}

/// Whether the events of this node need it no longer. Without a log, it waits for other nodes as long as for a receipt.
bool topic_shell::publishing::is_settled(const identity& topic, time_ms used_ms) const {
  if (has_entries_of(held_, topic) || has_entries_of(receipts_, topic) || shell_.contents_.waiting(topic) != 0)
    return false;
  if (shell_.logs_->find(topic)) return shell_.logs_->is_settled(topic);
  const auto [first, end] = entries_of(publishers_, topic);
  return shell_.now() >= used_ms + topic_receipt_ms || std::all_of(first, end, [&](const auto& p) {
           const auto progress = shell_.machine().progress_of(topic, p.first.second);
           return progress.handed_over >= progress.published;
         });
}

void topic_shell::publishing::leave(const identity& topic) {
  shell_.unlogged_.save_events(topic);
  const auto [first, end] = entries_of(publishers_, topic);
  publishers_.erase(first, end);
  shell_.run([&](auto& out) { shell_.machine().remove_publishers(topic, shell_.now(), out); });
  shell_.logs_->close_if_unused(topic);
}

} // namespace hanse
