// Starts the nodes of a simulation with "fidelity": "engines". Such a node has the engines of its configuration and
// their handles, but no router, links or files. lab/world/direct_network.hpp carries its messages.
#pragma once

#include "hanse/lab/platforms/platform.hpp"
#include "hanse/lab/world/direct_network.hpp"
#include "hanse/node/runtime_backend.hpp"

namespace hanse::app {

class bare_nodes {
public:
  /// A node logs its warnings and errors to a file below `directory`, which must outlive the world.
  bare_nodes(test::world& world, const std::filesystem::path& directory);

  /// Reads the configurations. Errors: `bad_config`, and those of add_plugin_engines.
  expected<unit> prepare(node_configs configs);

  /// Starts a node and its engines. `simulate` gives it its clock and randomness. Errors: those of an engine's start.
  expected<std::shared_ptr<node_backend>> start(const std::string& name, simulated_engines& engines,
                                                const std::function<void(node_options&)>& simulate);

  test::direct_network network;

private:
  const key_pair& key_of(const std::string& node, const engine_config& engine);

  test::world& world_;
  const std::filesystem::path& directory_;
  engine_registry types_;
  const std::shared_ptr<internal::capacity> limits_ = std::make_shared<internal::capacity>(); ///< of all nodes
  std::map<std::string, std::shared_ptr<const std::vector<engine_config>>> engines_; ///< by node; a group shares them
};

} // namespace hanse::app
