// What happens when an engine's own code throws while the engine starts.
#pragma once

#include "hanse/actors/node.hpp"

namespace hanse::internal {

/// Logs the exception that is being handled, notes it in the engine_catalog, and returns it as an error. `thrower`
/// names the code, such as "the engine's constructor".
error report_failed_start(const node_core& core, const engine_options& options, std::string_view thrower);

} // namespace hanse::internal
