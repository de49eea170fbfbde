// Runs the nodes of a cluster inside this process, in virtual time. Steps use them in place of processes.
#pragma once

#include "hanse/domains/config/domain_advert.hpp"
#include "hanse/domains/config/psk.hpp"
#include "hanse/lab/files/scenario_file.hpp"
#include "hanse/lab/platforms/platform.hpp"
#include "hanse/lab/record/run_journal.hpp"
#include "hanse/lab/simulation.hpp"

namespace hanse::app {

/// The domain that a simulation has made for its work. The references last as long as the simulation.
struct simulated_domain {
  const key_pair& owner;
  const signed_domain_advert& advert;
  const psk_list &keys, &wrong_keys;
  std::vector<identity> topics; ///< in the order of the scenario
};

/// What only a simulation can do. While this object exists, its thread has a `virtual_time`.
class simulated_nodes : public platform {
public:
  virtual identity identity_of(const std::string& node) = 0; ///< follows from the seed
  virtual random_source& random() = 0;

  /// Tells `journal` of faults and events and, if it is traced, of messages and commits. Null ends that.
  virtual void record_to(run_journal* journal) = 0;

  /// For a picture, call the first before `record_to`, and the second after the run. They add the names of fields and
  /// the stores of durable engines to the record. The run stays the same.
  virtual void prepare_picture() = 0;
  virtual void complete_picture(run_history& history) = 0;

  /// See the functions of sim_network with these names.
  virtual void set_nat(const std::string& node, bool is_behind) = 0;
  virtual void forget_mappings(const std::string& node) = 0;

  /// See direct_network::split. Precondition: the scenario `has_bare_nodes`.
  virtual void split(const std::string& name, const node_sides& sides) = 0;

  /// Gives engines these `peers` from their next start on. `engines` has the names of their nodes and their own. They
  /// share one list, whereas a list in each configuration would grow with the square of the nodes.
  virtual void share_peers(const std::vector<std::pair<std::string, std::string>>& engines,
                           std::map<std::string, identity> peers) = 0;

  /// Returns what all nodes of a measured run have sent so far. The bytes include those of adverts.
  virtual traffic_sample sent() = 0;

  /// Lets these members enter the scenario's domain now, and waits until they agree. Errors: `timed_out`, `cancelled`.
  virtual expected<simulated_domain> open_domain(const std::vector<std::uint32_t>& members, step_scope& scope) = 0;

  /// Tells the invariants that a step is about to enter, leave, promote or expel in that domain.
  virtual void foresee(sim::action_kind what, const std::string& node, const std::string& member) = 0;

  /// Performs the faults of the scenario, and its work if it `is_judged`. Returns when all faults have ended.
  /// Errors: `bad_value` as soon as an invariant does not hold, `cancelled`, `timed_out`, and those of starting a node.
  virtual expected<unit> perform_schedule(step_scope& scope) = 0;

  /// Waits until the work has settled, and returns what the invariants have judged. No more work may follow.
  /// Errors: `bad_value`, `cancelled`.
  virtual expected<sim::counts> conclude_work(step_scope& scope) = 0;

  /// Returns the first failure of an engine, a Python program or a turn. `check_alive` has only its error.
  virtual const std::optional<check_verdict>& engine_verdict() const = 0;

  virtual sim::run_result result() = 0; ///< ends the trace, so it is called once

  /// If set, it is called when a node is ready that the simulation itself has restarted, after a fault.
  std::function<expected<unit>(const std::string& node, step_scope&)> after_restart;
};

/// Registers Hanse's message types. Call it before forking, so that no run repeats this work. Each run loads its own
/// plug-ins, because they may crash, hang or draw a random number while they load.
void prepare_simulations();

/// Creates the simulation for nodes whose directories will be in `directory`. apps/node implements this;
/// tests link a fake. Errors: `bad_config` for settings that need a real machine, and those of loading a plug-in.
expected<std::unique_ptr<simulated_nodes>> simulate_nodes(const scenario_file& plan,
                                                          const std::filesystem::path& directory);

} // namespace hanse::app
