// Keeps the watch for hangs from ending a large simulation whose set-up takes minutes.
#pragma once

#include "hanse/lab/world/machine_clock.hpp"

namespace hanse::app {

/// Says that the simulator has done its own work for one more node, which takes no virtual time.
inline void note_progress() {
  test::time_advances.fetch_add(1, std::memory_order_relaxed);
}

} // namespace hanse::app
