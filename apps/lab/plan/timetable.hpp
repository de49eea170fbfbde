// Says when each action of a schedule is due, and when the faults are that follow the events of engines.
#pragma once

#include "hanse/lab/plan/event_faults.hpp"
#include "hanse/lab/plan/stage.hpp"

#include <list>

namespace hanse::sim {

/// Begins a piece of work or a fault. `is_caused`: an event has set it off.
using performer = std::function<void(const action& a, bool is_caused)>;

/// Not thread-safe. What it has left with the stage does nothing once the object is gone.
class timetable {
public:
  /// `schedule` is ascending by time. `s` has the rules that follow events, and must outlive the object.
  timetable(const scenario& s, std::uint64_t seed, std::vector<action> schedule, stage& clock, performer perform);

  /// Starts the clock of the schedule, and performs what is due at once.
  void start();

  /// Takes an event that a node has reported. Before `start`, an event sets nothing off.
  void hear(const std::string& event, std::uint32_t node);

  /// Returns whether all actions have begun, and all faults have had their time.
  bool is_over() const { return begin_ms_ && next_ == schedule_.size() && elapsed_ms() >= end_ms_; }

private:
  time_ms elapsed_ms() const { return stage_.now() - *begin_ms_; }
  void later(time_ms delay, std::function<void()> action);
  void last_until(time_ms end_ms);
  void perform(const action& a, bool is_caused);
  void perform_due();
  void strike(event_faults& faults, std::uint32_t reporter);

  const scenario& scenario_;
  const std::vector<action> schedule_;
  stage& stage_;
  const performer perform_;
  std::list<event_faults> followed_;
  std::map<std::string, std::uint32_t> last_reporters_; ///< by event
  std::optional<time_ms> begin_ms_;
  time_ms end_ms_ = 0;
  std::size_t next_ = 0; ///< index into schedule_
  const std::shared_ptr<void> is_alive_ = std::make_shared<unit>();
};

} // namespace hanse::sim
