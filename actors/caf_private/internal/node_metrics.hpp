// The lines that a node has in the metrics of its actor system, for as long as it runs.
#pragma once

#include <caf/telemetry/counter.hpp>
#include <caf/telemetry/gauge.hpp>
#include <caf/telemetry/metric_registry.hpp>

#include <mutex>
#include <string>
#include <string_view>
#include <vector>

namespace hanse::internal {

/// Thread-safe. Counters and gauges stay valid for as long as both the registry and this object exist.
class node_metrics {
public:
  using labels = std::vector<caf::telemetry::label_view>;

  /// `node` is the value of the label "node" in all its lines. Nodes with the same value share their lines.
  node_metrics(caf::telemetry::metric_registry& registry, std::string node);

  /// Exports nothing, as if it had been withdrawn.
  node_metrics() : is_withdrawn_(true) {}

  /// These return the line "hanse_NAME" with the labels `more`, and add it if it is new.
  caf::telemetry::int_counter& counter(std::string_view name, std::string_view help, labels more = {});
  caf::telemetry::int_gauge& gauge(std::string_view name, std::string_view help, labels more = {});

  /// Removes the node's lines, unless another node shares them. Later lines are not exported.
  void withdraw();

private:
  caf::telemetry::metric_registry* const registry_ = nullptr;
  const std::string node_;
  std::mutex mutex_;
  bool is_withdrawn_ = false;
  caf::telemetry::int_counter unexported_counter_;
  caf::telemetry::int_gauge unexported_gauge_;
};

} // namespace hanse::internal
