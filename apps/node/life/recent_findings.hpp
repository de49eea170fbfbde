// The findings of the command `doctor` for callers that ask often and cannot wait: top, the dashboard and the metrics.
#pragma once

#include "hanse/control/control_backend.hpp"

#include <future>
#include <mutex>

namespace hanse::app {

/// Examines the node in a thread of its own, and only while somebody asks. Thread-safe.
class recent_findings {
public:
  /// `node` must have stopped before this object is destroyed, because the destructor waits for the examination.
  explicit recent_findings(control_backend& node) : node_(node) {}

  /// Returns an answer of `doctor`. Begins an examination if the last one is old, and waits until that has run
  /// for `wait`. Returns the earlier findings if it takes longer. One that fails or hangs is itself a finding.
  nlohmann::json get(std::chrono::milliseconds wait);

  /// Returns whether the node answers a request within a few seconds. Waits no longer than that.
  bool is_answering();

  /// Answers the command `findings`.
  control_result answer(control_request& r);

private:
  using clock = std::chrono::steady_clock;

  control_backend& node_;
  std::mutex mutex_;
  nlohmann::json findings_ = nlohmann::json::array();
  clock::time_point began_;
  std::shared_future<control_result> examination_;
  clock::time_point probed_;
  std::shared_future<control_result> probe_;
};

} // namespace hanse::app
