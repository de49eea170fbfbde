// The checker of the swarm test. It knows the promises of durable engines, and nothing of what has happened.
#pragma once

#include "generated/durable_engines/bank.hpp"

namespace swarm {

/// Fails the test if the nodes hold more memory than what is stored and under way accounts for.
void check_memory(bank& b);

/// Ends all faults, waits for the messages that are under way, and fails the test if a promise is broken.
void check_promises(bank& b, bool has_news);

} // namespace swarm
