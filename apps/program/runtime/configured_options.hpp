// Turns the configuration of the program into the options of its node.
#pragma once

#include "hanse/program/config/node_config.hpp"

namespace hanse::app {

/// Reads the files of groups and domains that `config` names. With `may_lose`, the node obeys `disturb_messages`.
/// Errors: `bad_config`, and those of these files.
expected<node_options> configured_options(const node_config& config, const key_pair& key, bool may_lose);

} // namespace hanse::app
