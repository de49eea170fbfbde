// The work of a scenario, its liars and its invariants. It runs on light nodes of its own (simulation.cpp), or as a
// guest on the nodes of the program, beside their engines (runtime_simulation.cpp).
#pragma once

#include "hanse/lab/workload/internal/workload_node.hpp"

namespace hanse::sim {

/// Start all nodes, and call `begin`. Then `perform` each action at its time, `heal`, run the world until `is_over` or
/// for `settling_max_ms`, and `conclude`.
class judged_run {
public:
  judged_run(const scenario& s, std::uint64_t seed, const run_stage& stage, trace_log* log = nullptr);

  run_state& state() { return run_; }
  workload_node& node(std::uint32_t index) { return *run_.nodes[index]; }

  void begin();
  void perform(const action& a);
  void heal(); ///< ends the work and the faults
  time_ms settling_max_ms() const;
  bool is_over() const { return done_ || verdict(); }
  void conclude();

  /// Leaves the nodes to their owner. Liars become honest, and nothing is checked any more.
  void dismiss();

  const std::optional<broken>& verdict() const { return run_.judge.verdict(); }
  time_ms converged_at() const { return converged_at_; } ///< 0: not yet
  counts checked() const;
  counts faults() const; ///< that have taken effect

private:
  void send(const action& a);
  void probe();
  void check();
  bool probe_domain();
  std::optional<broken> unsettled() const;
  std::uint64_t version_known(std::uint32_t node, std::uint32_t of) const;
  std::string adverts_apart() const;

  run_state run_;
  time_ms converged_at_ = 0;
  bool probed_ = false, domain_probed_ = false, done_ = false, is_dismissed_ = false;
};

} // namespace hanse::sim
