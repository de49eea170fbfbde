#include "hanse/lab/plan/plan_runner.hpp"

#include <algorithm>

namespace hanse::sim {

plan_runner::plan_runner(const scenario& s, std::uint64_t seed, std::vector<action> schedule, plan_stage stage)
    : scenario_(s), schedule_(std::move(schedule)), stage_(std::move(stage)) {
  for (std::size_t i = 0; i < s.faults.size(); ++i)
    if (s.faults[i].follows_events()) followed_.emplace_back(s, s.faults[i], seed * rules_max + i);
}

void plan_runner::start() {
  begin_ms_ = stage_.now();
  for (auto& faults : followed_)
    for (const auto at : faults.times()) later(at, [this, &faults] { strike(faults, any_node); });
  if (!followed_.empty()) last_until(scenario_.duration_ms);
  perform_due();
}

void plan_runner::hear(const std::string& event, std::uint32_t node) {
  last_reporters_[event] = node;
  if (!begin_ms_) return;
  for (auto& faults : followed_)
    if (const auto delay = faults.take(event, node, elapsed_ms())) {
      later(*delay, [this, &faults, node] { strike(faults, node); });
      last_until(elapsed_ms() + *delay);
    }
}

void plan_runner::later(time_ms delay, std::function<void()> action) {
  stage_.after(delay, [is_alive = std::weak_ptr{is_alive_}, action = std::move(action)] {
    if (!is_alive.expired()) action();
  });
}

/// Also wakes the stage at that time, so that it sees `is_over`.
void plan_runner::last_until(time_ms end_ms) {
  if (end_ms <= end_ms_) return;
  end_ms_ = end_ms;
  later(end_ms - std::min(end_ms, elapsed_ms()), [] {});
}

void plan_runner::perform(const std::vector<action>& actions, bool is_caused) {
  const auto& a = actions.front();
  const auto is_timed = form_of(a.what).y == "until_ms";
  stage_.perform(actions, is_caused);
  if (is_timed || a.what == action_kind::crash)
    last_until(a.at + length_of(a) + (is_timed ? aftermath_of(a) : wait_of_crash(a, scenario_.crash_within_ms)));
  else if (!is_work(a.what)) // it lasts until everything heals
    last_until(scenario_.duration_ms);
}

void plan_runner::perform_due() {
  const auto now = elapsed_ms();
  while (next_ < schedule_.size() && schedule_[next_].at <= now) {
    std::vector<action> actions{schedule_[next_++]};
    while (next_ < schedule_.size() && are_one_fault(actions.front(), schedule_[next_]))
      actions.push_back(schedule_[next_++]);
    perform(actions, false);
  }
  if (next_ < schedule_.size()) later(schedule_[next_].at - now, [this] { perform_due(); });
}

void plan_runner::strike(event_faults& faults, std::uint32_t reporter) {
  if (const auto event = faults.last_event(); !event.empty()) {
    const auto last = last_reporters_.find(event);
    if (last == last_reporters_.end()) return; // there is no leader yet, for example
    reporter = last->second;
  }
  const auto now = elapsed_ms();
  for (const auto& fault : whole_faults(faults.strike(reporter, now))) {
    const auto at = fault.front().at;
    if (at == now) {
      perform(fault, true);
    } else if (at < scenario_.duration_ms) {
      later(at - now, [this, fault] { perform(fault, true); });
      last_until(at);
    }
  }
}

} // namespace hanse::sim
