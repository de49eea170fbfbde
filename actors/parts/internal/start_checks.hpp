// What a node checks before it migrates the data of an earlier release, which cannot open that data afterwards.
// Not installed.
#pragma once

#include "hanse/actors/transport/internal/node_transports.hpp"

namespace hanse::internal {

/// Returns the error with which the node's start would end, as far as it follows from the settings and the machine.
expected<unit> check_before_migration(const node_core& core, const node_options& options, const node_tuning& tuning,
                                      const node_transports& transports);

} // namespace hanse::internal
