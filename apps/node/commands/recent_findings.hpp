// The findings of the command `doctor` for callers that ask often and cannot wait: top, the dashboard and the metrics.
#pragma once

#include "hanse/control/control_backend.hpp"
#include "hanse/control/requests/engines.hpp"
#include "hanse/control/requests/health.hpp"

#include <future>
#include <mutex>

namespace hanse::app {

/// Examines the node in a thread of its own, and only while somebody asks. Thread-safe.
class recent_findings {
public:
  /// `node` must have stopped before this object is destroyed, because the destructor waits for the examination.
  explicit recent_findings(control_backend& node) : node_(node) {}

  /// Returns the findings of `doctor`. Begins an examination if the last one is old, and waits until that has run
  /// for `wait`. Returns the earlier findings if it takes longer. One that fails or hangs is itself a finding.
  node_findings get(std::chrono::milliseconds wait);

  /// Returns the figures of all engines, or none if they take longer than `wait`.
  engine_figures_request::reply figures(std::chrono::milliseconds wait);

  /// Returns whether the node answers a request within a few seconds. Waits no longer than that.
  bool is_answering();

  findings_request::reply answer(const findings_request& r) { return {get(std::chrono::milliseconds{r.timeout_ms})}; }

private:
  using clock = std::chrono::steady_clock;

  control_backend& node_;
  std::mutex mutex_;
  node_findings findings_;
  clock::time_point began_;
  std::shared_future<expected<doctor_request::reply>> examination_;
  clock::time_point probed_;
  std::shared_future<void> probe_;
  std::shared_future<expected<engine_figures_request::reply>> counting_;
};

} // namespace hanse::app
