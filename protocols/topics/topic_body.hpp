// What a router can read from a body of `topics_protocol_name` (topics.hpp).
#pragma once

#include "hanse/crypto/identity.hpp"

namespace hanse {

/// Returns the topic whose events a body spreads, repairs or logs. Returns none for rosters and adverts. Reads only
/// its header.
identity topic_of_body(byte_view body);

} // namespace hanse
