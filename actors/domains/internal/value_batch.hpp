// Writes many values of a domain from an actor. Not installed.
#pragma once

#include "hanse/actors/domains.hpp"

#include <caf/event_based_actor.hpp>

namespace hanse::internal {

/// Sends `changes` to `domains` in their order, many at a time, so that they share their commits. Calls `done` when all
/// are durable, or with the first error. Each change waits up to `wait_ms` until the node may write.
void write_values(caf::event_based_actor* self, const domain_actor& domains, const identity& domain,
                  std::vector<value_change> changes, std::uint32_t wait_ms,
                  std::function<void(const expected<unit>&)> done);

} // namespace hanse::internal
