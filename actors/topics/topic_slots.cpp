// Frees the places of topics in which this node has only published. Their logs go on serving the events. It leaves a
// topic only when places run short, because a publisher that returns begins a new chain. See topic_shell.hpp.
#include "hanse/actors/topics/topic_shell.hpp"

#include <algorithm>

namespace hanse {

void topic_shell::publishing::make_room_for(const identity& topic) {
  leave_idlest(0,
               [&] { return shell_.machine().has_room_for(topic) && publishers_.size() < topic_publishers_here_max; });
}

void topic_shell::publishing::keep_spare_places() {
  if (!shell_.machine().is_crowded() || shell_.now() < survey_ms_) return;
  survey_ms_ = shell_.now() + topic_idle_survey_ms;
  leave_idlest(topic_idle_ms, [this] { return !shell_.machine().is_crowded(); });
}

/// Leaves the topics that have been unused for the longest time, and for at least `idle_ms`, until that `is_enough`.
void topic_shell::publishing::leave_idlest(time_ms idle_ms, const std::function<bool()>& is_enough) {
  if (is_enough()) return;
  auto& machine = shell_.machine();
  const auto now = shell_.now();
  shell_.run([&](auto& out) { machine.flush(now, out); });
  std::vector<std::pair<time_ms, identity>> by_last_use;
  for (const auto& [key, p] : publishers_) {
    if (by_last_use.empty() || by_last_use.back().second != key.first) by_last_use.emplace_back(0, key.first);
    by_last_use.back().first = std::max(by_last_use.back().first, p.used_ms);
  }
  std::ranges::sort(by_last_use);
  for (const auto& [used_ms, topic] : by_last_use) {
    if (now < used_ms + idle_ms || is_enough()) return;
    const bool frees_place = machine.company_of(topic).subscribers.empty();
    if (!frees_place && publishers_.size() < topic_publishers_here_max) continue;
    std::erase_if(publishers_, [&topic](const auto& p) { return p.first.first == topic; });
    shell_.run([&](auto& out) { machine.remove_publishers(topic, now, out); });
  }
}

} // namespace hanse
