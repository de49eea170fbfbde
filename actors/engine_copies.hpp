// Which copy of a durable engine may run. Moves, imports and restored backups give an engine's data a higher
// generation. A copy that meets a higher generation, or its own on another node, stops and stays stopped: spawning it
// fails with `stale`. docs/guide/backups.md has the rules. These functions wait for the disk, so actors must not call
// them. They can fail with `io_error` and `bad_checksum`.
#pragma once

#include "hanse/actors/node.hpp"
#include "hanse/protocols/routing/local_messages.hpp"
#include "hanse/protocols/wire/durable.hpp"

namespace hanse {

/// Returns the generation of the data that this node has of an engine, and why that copy has stopped, if it has.
expected<engine_copy> copy_of(node& n, const identity& engine);

/// Replaces the data of an engine, also damaged data, with rows from a backup or from read_engine_data. Call it for
/// each page of rows, with `is_first` for the first one, and then call `take_over`. Until then the copy is stopped, so
/// an interrupted restore does not run. Error: `permission_denied` (the engine runs here).
expected<unit> restore_engine_data(node& n, const identity& engine, std::vector<key_value_write> rows, bool is_first);

/// Gives this node's copy a generation above all that the node knows, and returns it. Spawn the engine next; other
/// copies stop when they hear of it. What they have done since the copies parted is lost, and what this one had not
/// done by then happens again. Error: `permission_denied` (the engine runs here).
expected<std::uint32_t> take_over(node& n, const identity& engine);

} // namespace hanse
