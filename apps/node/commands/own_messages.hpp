// Messages that the program sends from outside of any actor, and the answers to them.
#pragma once

#include "hanse/actors/operation.hpp"
#include "hanse/node/life/node_life.hpp"

namespace hanse::app {

/// A message that a node answers at once.
post ping_to(const identity& node, std::uint32_t ttl_ms);

/// The lifetime of a message whose sender waits for `timeout`.
std::uint32_t ttl_of(std::chrono::milliseconds timeout);

/// Sends a message that lives as long as `timeout`, and waits for its answer, which may be a fault.
/// Errors: `timed_out`, `in_doubt`, `cancelled`.
expected<answer> wait_for_answer_or_fault(node& n, const node_life& life, post p, std::chrono::milliseconds timeout);

/// The same, but a fault becomes the error.
expected<answer> wait_for(node& n, const node_life& life, post p, std::chrono::milliseconds timeout);

/// Converts a fault to the error that the caller sees. An engine's own error keeps the text that CAF gives it.
error error_of(const fault_body& fault);

} // namespace hanse::app
