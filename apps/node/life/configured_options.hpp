// Turns the configuration of the program into the options of its node.
#pragma once

#include "hanse/node/config/node_config.hpp"

namespace hanse::app {

/// Returns the options of a node, with the groups and domains from the files that `config` names. Errors: `bad_config`,
/// or why a file cannot be read.
expected<node_options> configured_options(const node_config& config, const key_pair& key);

} // namespace hanse::app
