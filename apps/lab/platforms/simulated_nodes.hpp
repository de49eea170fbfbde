// Runs the nodes of a cluster inside this process, in virtual time. Steps use them in place of processes.
#pragma once

#include "hanse/lab/platforms/platform.hpp"
#include "hanse/lab/platforms/scenario_work.hpp"

namespace hanse::app {

/// While this object exists, its thread has a `virtual_time`.
class simulated_nodes : public platform, public scenario_work {
public:
  /// For a picture, call the first before `record_to`, and the second after the run. The run stays the same.
  virtual void prepare_picture() = 0;
  virtual std::shared_ptr<const sim::run_picture> complete_picture() = 0;
};

/// Registers Hanse's message types. Call it before forking, so that no run repeats this work. Each run loads its own
/// plug-ins, because they may crash, hang or draw a random number while they load.
void prepare_simulations();

/// Creates the simulation for nodes whose directories will be in `directory`. apps/node implements this;
/// tests link a fake. Errors: `bad_config` for settings that need a real machine, and those of loading a plug-in.
expected<std::unique_ptr<simulated_nodes>> simulate_nodes(const scenario_file& plan,
                                                          const std::filesystem::path& directory);

} // namespace hanse::app
