// The built-in membership protocols for a node with a bound on its memory.
#pragma once

#include "hanse/domains/membership/membership_protocol.hpp"

namespace hanse::internal {

/// Returns a factory whose domains keep at most `bytes_max` of blocks that wait for earlier ones, if `factory` is
/// make_blocklace_membership. Returns other factories as they are.
membership_factory with_waiting_blocks_within(membership_factory factory, std::size_t bytes_max);

} // namespace hanse::internal
