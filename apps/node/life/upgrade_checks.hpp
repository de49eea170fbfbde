// What `hanse node run` checks before it migrates the data of an earlier release, beyond what node::start does.
#pragma once

#include "hanse/actors/base/node_core.hpp"
#include "hanse/node/config/node_config.hpp"
#include "hanse/node/hosting/engine_key_files.hpp"

namespace hanse::app {

/// Returns a function for node_tuning::check_settings. Call `upgrade_check` before the node starts, because the node
/// then locks the stored adverts. `config` and `keys` must outlive the returned function.
std::function<expected<unit>(const node_core&)> upgrade_check(const node_config& config, const engine_key_files& keys,
                                                              std::vector<enrolment> domains);

} // namespace hanse::app
