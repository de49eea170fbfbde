// Varies the faults of a run at one of its coverage points. A run is deterministic, so the varied one reaches that
// coverage point, too, and a new fault can strike right before or after one message or event, and the commit that lets
// it out.
#pragma once

#include "hanse/lab/search/storms.hpp"

#include <algorithm>

namespace hanse::sim {

/// Returns whether an action disturbs a run, and may be moved or left out without changing its work or its liars.
bool is_disturbance(const action& a);

/// Moves an action, unless rounds decide when it acts. Precondition: begin <= end.
void set_period(action& a, time_ms begin, time_ms end);

/// Changes schedules of one scenario. Its arguments must outlive it.
class variation {
public:
  variation(const scenario& s, storms& weather, random_source& random)
      : scenario_(s), nodes_(s.node_count()), storms_(weather), random_(random) {}

  /// Returns the schedule with a few faults more, fewer or changed.
  std::vector<action> vary(std::vector<action> schedule, const coverage_point& where);

private:
  bool chance(std::uint64_t percent) { return random_.below(100) < percent; }
  time_ms any_length() { return sim::any_length(scenario_, random_); }
  time_ms long_length() { return std::max({any_length(), any_length()}); }
  time_ms end_after(time_ms begin, time_ms length) const;
  std::uint32_t other_than(std::uint32_t node);
  coverage_point bystander_of(const coverage_point& where);

  bool vary_listed_faults(const coverage_point& where);
  void add_faults(coverage_point where);
  void crash_before(coverage_point where);
  void crash_after(const coverage_point& where);
  void meet_after_crash(const coverage_point& where);
  time_ms crash(std::uint32_t node, time_ms at);
  void disturb(const coverage_point& where, time_ms end);
  void hinder_messages(const coverage_point& where, time_ms end);
  bool end_lasting_faults(time_ms now, time_ms end);
  bool change_a_fault(const coverage_point& where);
  std::vector<action> take_schedule();

  const scenario& scenario_;
  const std::uint32_t nodes_;
  storms& storms_;
  random_source& random_;
  std::vector<action> schedule_; ///< the one that is being changed
};

} // namespace hanse::sim
