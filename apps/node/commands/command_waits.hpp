// Says which commands wait without a thread, and which ones let their client pause.
#pragma once

#include "hanse/control/control_backend.hpp"

namespace hanse::app {

/// Call it when `backend` has all its commands.
void declare_waits(control_backend& backend);

} // namespace hanse::app
