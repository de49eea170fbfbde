// Gives the steps of traced messages the names that this node knows.
#pragma once

#include "hanse/actors/base/messages.hpp"
#include "hanse/actors/node_parts.hpp"
#include "hanse/control/requests/routes.hpp"

namespace hanse::app {

expected<std::vector<trace_step>> describe_steps(const node_parts& n, const std::vector<trace_event>& events);

} // namespace hanse::app
