// Draws limits of a handful of entries for a simulated node, so that its tables overflow all the time.
#pragma once

#include "hanse/crypto/random.hpp"
#include "hanse/protocols/wire/capacity.hpp"

namespace hanse::test {

/// Makes about half of the limits tiny, because a limit that is always reached first would hide the others. Tables that
/// have an entry for each node are large enough for a network of `nodes`.
hanse::internal::capacity draw_tiny_limits(random_source& random, std::size_t nodes);

} // namespace hanse::test
