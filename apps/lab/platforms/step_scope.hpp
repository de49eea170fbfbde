// The time that a step has, and the nodes that it has used.
#pragma once

#include "hanse/lab/platforms/child_process.hpp"

#include <set>

namespace hanse::app {

using std::chrono::milliseconds;

/// The time between two attempts of a step.
inline constexpr milliseconds step_poll_interval{20};

/// The deadline of a step, and the nodes that it used. Their logs are shown if the step fails. Thread-safe.
class step_scope {
public:
  step_scope(steady_time deadline, const stop_event& abort) : deadline(deadline), abort(abort) {}

  const steady_time deadline;
  const stop_event& abort;

  void involve(const std::string& node);
  std::set<std::string> involved() const;

  /// Returns the milliseconds that are left, at least 1.
  milliseconds left() const;

  wait_limit limit() const { return {deadline, &abort}; }

  /// Waits briefly before the next attempt. Errors: `cancelled`, `timed_out`.
  expected<unit> pause() const;

private:
  mutable std::mutex mutex_;
  std::set<std::string> involved_; ///< guarded by mutex_
};

} // namespace hanse::app
