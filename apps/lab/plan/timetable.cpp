#include "hanse/lab/plan/timetable.hpp"

#include <algorithm>

namespace hanse::sim {

timetable::timetable(const scenario& s, std::uint64_t seed, std::vector<action> schedule, stage& clock,
                     performer perform)
    : scenario_(s), schedule_(std::move(schedule)), stage_(clock), perform_(std::move(perform)) {
  for (std::size_t i = 0; i < s.faults.size(); ++i)
    if (s.faults[i].follows_events()) followed_.emplace_back(s, s.faults[i], seed * rules_max + i);
}

void timetable::start() {
  begin_ms_ = stage_.now();
  for (auto& faults : followed_)
    for (const auto at : faults.times()) later(at, [this, &faults] { strike(faults, any_node); });
  if (!followed_.empty()) last_until(scenario_.duration_ms);
  perform_due();
}

void timetable::hear(const std::string& event, std::uint32_t node) {
  last_reporters_[event] = node;
  if (!begin_ms_) return;
  for (auto& faults : followed_)
    if (const auto delay = faults.take(event, node, elapsed_ms())) {
      later(*delay, [this, &faults, node] { strike(faults, node); });
      last_until(elapsed_ms() + *delay);
    }
}

void timetable::later(time_ms delay, std::function<void()> action) {
  stage_.after(delay, [is_alive = std::weak_ptr{is_alive_}, action = std::move(action)] {
    if (!is_alive.expired()) action();
  });
}

/// Also wakes the stage at that time, so that it sees `is_over`.
void timetable::last_until(time_ms end_ms) {
  if (end_ms <= end_ms_) return;
  end_ms_ = end_ms;
  later(end_ms - std::min(end_ms, elapsed_ms()), [] {});
}

void timetable::perform(const action& a, bool is_caused) {
  perform_(a, is_caused);
  if (!a.is_work()) last_until(a.over_ms(scenario_));
}

void timetable::perform_due() {
  const auto now = elapsed_ms();
  while (next_ < schedule_.size() && schedule_[next_].at <= now) perform(schedule_[next_++], false);
  if (next_ < schedule_.size()) later(schedule_[next_].at - now, [this] { perform_due(); });
}

void timetable::strike(event_faults& faults, std::uint32_t reporter) {
  if (const auto event = faults.last_event(); !event.empty()) {
    const auto last = last_reporters_.find(event);
    if (last == last_reporters_.end()) return; // there is no leader yet, for example
    reporter = last->second;
  }
  const auto now = elapsed_ms();
  for (const auto& fault : faults.strike(reporter, now)) {
    const auto at = fault.at;
    if (at == now) {
      perform(fault, true);
    } else if (at < scenario_.duration_ms) {
      later(at - now, [this, fault] { perform(fault, true); });
      last_until(at);
    }
  }
}

} // namespace hanse::sim
