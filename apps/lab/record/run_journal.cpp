#include "hanse/lab/record/run_journal.hpp"

namespace hanse::app {

std::int64_t run_journal::micros_at(steady_time time) const {
  return std::chrono::duration_cast<std::chrono::microseconds>(time - started).count();
}

void run_journal::work_begins() {
  std::lock_guard lock{mutex_};
  if (!history_.work_began_us) history_.work_began_us = now_us();
}

void run_journal::fault_begins(const std::string& kind, const std::string& place, const std::string& detail) {
  std::lock_guard lock{mutex_};
  history_.faults.push_back({kind, place, now_us(), {}, detail});
  add_locked({now_us(), "fault", place, detail.empty() ? kind : kind + ": " + detail, "", kind});
}

void run_journal::fault_ends(const std::string& kind, const std::string& place) {
  std::lock_guard lock{mutex_};
  for (auto& fault : history_.faults) {
    if (fault.to_us || fault.kind != kind || fault.place != place) continue;
    fault.to_us = now_us();
    add_locked({now_us(), "recovery", place, "end of " + kind, "", kind});
  }
}

void run_journal::add(trace_moment moment) {
  std::lock_guard lock{mutex_};
  add_locked(std::move(moment));
}

void run_journal::add_locked(trace_moment moment) {
  constexpr std::size_t moments_max = 1'000'000; // about 300 MB; with fewer, a long run loses an early violation
  if (!is_traced) return;
  history_.moments.push_back(std::move(moment));
  if (history_.moments.size() <= moments_max) return;
  history_.moments.pop_front();
  ++history_.moments_dropped;
}

void run_journal::add(const sim::action& event_fault) {
  std::lock_guard lock{mutex_};
  history_.event_faults.push_back(event_fault);
}

void run_journal::add(const call_sample& call) {
  std::lock_guard lock{mutex_};
  if (is_measured_) history_.calls.push_back(call);
}

void run_journal::add(const traffic_sample& traffic) {
  std::lock_guard lock{mutex_};
  history_.traffic.push_back(traffic);
}

run_history run_journal::so_far() const {
  std::lock_guard lock{mutex_};
  auto history = history_;
  history.ended_us = now_us();
  return history;
}

std::size_t run_journal::call_begins(const std::string& protocol, sim::recorded_call call) {
  std::lock_guard lock{mutex_};
  auto& calls = calls_[protocol];
  calls.push_back(std::move(call));
  return calls.size() - 1;
}

void run_journal::call_ends(const std::string& protocol, std::size_t number, sim::recorded_call call) {
  std::lock_guard lock{mutex_};
  calls_[protocol][number] = std::move(call);
}

sim::call_history run_journal::calls_of(const std::string& protocol) const {
  std::lock_guard lock{mutex_};
  const auto found = calls_.find(protocol);
  return found == calls_.end() ? sim::call_history{} : found->second;
}

} // namespace hanse::app
