// How long the work of a node takes in simulated time. `hanse sim measure` fills this table in for a real machine.
#pragma once

#include <cstdint>

namespace hanse::sim {

struct computing_costs {
  std::uint32_t sign_us = 0;
  std::uint32_t verify_us = 0;   ///< of a signature that the node has not seen before
  std::uint32_t message_us = 0;  ///< of a message, or several that travel together; sender and receiver each pay half
  std::uint32_t kibibyte_us = 0; ///< of their bodies, shared in the same way
  std::uint32_t commit_us = 0;   ///< of the disk, while the processor goes on; 0: 1 to 8 ms

  friend bool operator==(const computing_costs&, const computing_costs&) = default;
};

} // namespace hanse::sim
