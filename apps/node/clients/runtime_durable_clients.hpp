// Durable engines that live in programs at the client socket. The node gives the program one turn at a time, and the
// program sends the steps of that turn. docs/reference/clients.md describes the lines.
#pragma once

#include "hanse/actors/node_parts.hpp"
#include "hanse/node/hosting/engine_host.hpp"
#include "hanse/node/life/node_life.hpp"

namespace hanse::app {

/// Hosts a durable engine until its program disconnects or it is stopped. Unlocks `records` and `name_lock` when the
/// router has it. A quota of 0 is the default. Returns why the engine has ended.
error host_durable_engine(const node_parts& n, const node_life& life, guarded_engines::locked records,
                          control_request& program, engine_entry entry, std::uint64_t quota_bytes,
                          std::unique_lock<task_mutex> name_lock,
                          const std::function<void(const error&)>& on_failed_start);

} // namespace hanse::app
