// The runner's side of the agents in the processes of nodes: it gives them their orders, and judges their testimony.
#pragma once

#include "hanse/lab/cluster/cluster.hpp"
#include "hanse/lab/faults/byzantine_faults.hpp"
#include "hanse/lab/faults/replica_faults.hpp"
#include "hanse/lab/platforms/agent_files.hpp"

namespace hanse::app {

/// Returns whether an agent performs this action. The runner performs all others.
inline bool is_for_agent(const sim::action& a) {
  return a.is<sim::send_work>() || a.is<sim::liar_fault>() || a.is<sim::interception>();
}

/// Returns whether each process gets the engine of the work, which sends its messages and which liars attack.
bool needs_work_engine(const scenario_file& plan);

/// Writes the orders of all agents. Precondition: the nodes have their keys.
expected<unit> give_orders(cluster& nodes, step_scope& scope);

/// Returns a judge that knows the names of the nodes, what the scenario expects, and who lies.
sim::checker checker_for(const scenario_file& plan);

/// Returns `bad_value` with the violation that a judge has found, if there is one.
expected<unit> verdict_of(const sim::checker& judge);

struct checked_testimony {
  sim::checker judge;
  std::uint64_t delivered = 0, planned_deliveries = 0;
  sim::counts hits = {};         ///< of Byzantine actions
  sim::counts round_fields = {}; ///< see faulty_replicas::round_fields
  sim::counts attack_hits = {};  ///< see faulty_replicas::attack_counts
};

/// Judges all that the agents have testified so far. Errors: those of reading their files.
expected<checked_testimony> check_testimony(cluster& nodes, step_scope& scope);

} // namespace hanse::app
