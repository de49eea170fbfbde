// Sums up what has happened to single messages as a few actions, which a user can read and the shrinker can leave out.
#pragma once

#include "hanse/lab/faults/replica_faults.hpp"

namespace hanse::sim {

/// Its times are those of the schedule.
struct decided_message {
  time_ms at = 0;
  std::uint32_t from = 0, to = 0;
  std::string handler;
  bool is_lost = false;
  time_ms held_until = 0; ///< 0: it was not held
};

/// Returns actions `drop` and `delay` that give each message the same fate. `messages` are all from `begin` to `end`,
/// ascending by time. Those that agree in their time, ends and handler must agree in their fate.
std::vector<action> attack_script(const std::vector<decided_message>& messages, time_ms begin, time_ms end);

} // namespace hanse::sim
