// Runs the nodes of a cluster inside this process, in virtual time. Steps use them in place of processes.
#pragma once

#include "hanse/lab/platforms/cluster_network.hpp"
#include "hanse/lab/record/engine_events.hpp"
#include "hanse/program/control/control_backend.hpp"

namespace hanse::app {

/// The functions do what those of `cluster` with the same names do. While this object exists, its thread has a
/// `virtual_time`.
class simulated_nodes : public network_control {
public:
  virtual identity identity_of(const std::string& node) = 0;
  virtual expected<unit> start(const std::string& node) = 0; ///< with the config.json in its directory
  virtual void end(const std::string& node, bool crashes) = 0;
  virtual void pause(const std::string& node, bool paused) = 0;
  virtual control_result ask(const std::string& node, const nlohmann::json& request, milliseconds timeout,
                             int file) = 0;
  virtual void lose_messages(const node_paths& paths) = 0;
  virtual random_source& random() = 0;

  /// Tells `journal` of faults and, if it is traced, of messages, commits and events. Null ends that.
  virtual void record_to(run_journal* journal, engine_events* events) = 0;

  /// Begins a fault that only a simulation can do: one of messages, a clock jump or a disk error.
  virtual void inject(const sim::action& fault) = 0;

  /// Ends these faults, and waits until their nodes run again. Errors: those of starting a node.
  virtual expected<unit> end_injected() = 0;

  /// Returns how many of them have taken effect. A fault of messages counts the messages that it hit.
  virtual sim::counts injected() const = 0;

  virtual void set_commit_time(const std::string& node, sim::range ms) = 0;
};

/// Creates the simulation for nodes whose directories will be in `directory`. apps/program/runtime implements this;
/// tests link a fake. Errors: `bad_config` for settings that need a real machine, and those of loading a plug-in.
expected<std::unique_ptr<simulated_nodes>> simulate_nodes(const scenario_file& plan,
                                                          const std::filesystem::path& directory);

} // namespace hanse::app
