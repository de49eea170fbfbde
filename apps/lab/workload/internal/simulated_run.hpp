// One simulation: its world, its faults, its work and liars, and the invariants. It has light nodes of its own, or is a
// guest on the nodes of the program, beside their engines (runtime_simulation.cpp).
#pragma once

#include "hanse/lab/workload/internal/workload_node.hpp"

namespace hanse::sim {

struct run_setup {
  test::node_switches switches = {}; ///< only a guest has them
  bool has_work = true;              ///< false: others do the work, and only the invariants of nodes are checked
  bool waits_for_steps = false;      ///< they may disturb the nodes after `heal`, so the caller calls `settle`
};

/// Start all nodes, and call `begin`. Then run the world until `is_over` or for `settling_max_ms` after the faults, and
/// `conclude`.
class simulated_run {
public:
  /// `s` must outlive the object.
  simulated_run(const scenario& s, std::uint64_t seed, std::vector<action> schedule, const run_setup& setup);

  run_state& state() { return run_; }
  workload_node& node(std::uint32_t index) { return *run_.nodes[index]; }

  void start_own_nodes();
  void suffer(trace_kind fault, std::uint32_t index, std::uint64_t x); ///< see world_stage::report

  /// Starts the schedule. With work, everything heals after `duration_ms`. Without, call `heal` after the faults.
  void begin();
  bool has_faults_left() const { return run_.has_work ? !run_.healed : stage_.runner.is_running(); }
  void heal();   ///< ends the work and the faults
  void settle(); ///< lets each node try its work once more, after which all must converge
  time_ms settling_max_ms() const;
  bool is_over() const { return done_ || verdict() != nullptr; }
  void conclude();

  /// Leaves the nodes to their owner. Liars become honest, and nothing is checked any more.
  void dismiss();
  bool is_dismissed() const { return is_dismissed_; }

  const broken* verdict() const { return is_dismissed_ || !run_.judge.verdict() ? nullptr : &*run_.judge.verdict(); }
  counts checked() const;
  run_result result(); ///< may be called once

  /// Is told of each fault that an event has set off.
  std::function<void(const action&)> on_caused_fault = [](const action&) {};

private:
  void perform(const action& a);
  void probe();
  void check();
  void call_idle_engines();
  void call_domain();
  bool probe_domain();
  std::optional<broken> unsettled() const;
  std::uint64_t version_known(std::uint32_t node, std::uint32_t of) const;
  std::string adverts_apart() const;

  const bool has_real_signatures_, waits_for_steps_;
  const std::shared_ptr<void> signatures_; ///< gives this thread stand-ins, if the run uses them
  test::world world_;
  test::world_stage stage_;
  run_state run_;
  std::vector<action> schedule_;     ///< until `begin`
  std::set<std::uint32_t> hindered_; ///< the nodes whose engines the schedule hits
  std::uint64_t engine_faults_ = 0;  ///< how often it does
  time_ms converged_at_ = 0;
  bool probed_ = false, domain_probed_ = false, done_ = false, is_dismissed_ = false;
};

} // namespace hanse::sim
