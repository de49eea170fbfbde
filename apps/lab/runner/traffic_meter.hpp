// Notes in the journal of a run what its nodes send.
#pragma once

#include "hanse/lab/cluster/cluster.hpp"

namespace hanse::app {

/// A process that crashes takes its last counts with it. Thread-safe.
class traffic_meter {
public:
  traffic_meter(cluster& nodes, milliseconds interval, const stop_event& abort)
      : nodes_(nodes), interval_(interval), abort_(abort) {}

  /// Takes a sample twice in each interval, and once after `ended`.
  void sample_until(const stop_event& ended);

  /// Notes what the nodes have sent since the last sample.
  void sample();

private:
  /// All that a simulation or one incarnation of a process has sent.
  struct totals {
    traffic_sample traffic;
    std::map<std::string, protocol_sample> protocols = {};
  };

  void sample_process(const node_summary& node);
  void note_growth(traffic_sample& before, traffic_sample now);

  cluster& nodes_;
  const milliseconds interval_;
  const stop_event& abort_;
  task_mutex mutex_; ///< guards the members below
  std::optional<std::int64_t> sampled_us_;
  traffic_sample simulated_;
  std::map<std::pair<std::string, std::uint32_t>, totals> processes_; ///< by node and incarnation
};

} // namespace hanse::app
