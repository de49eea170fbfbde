// The row in which a durable engine's data has its generation. See ../../engine_copies.hpp.
#pragma once

#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/store/record_store.hpp"

namespace hanse::internal {

expected<bool> has_stored_data(const node_core& core, const identity& engine);

/// Returns whether the node was restored since the engine last ran, and then begins to store that in the engine's data.
bool count_restore(const node_core& core, const identity& engine);

/// Fails with `bad_config` if `engine` has no data, while a stopped engine has data here from a time when the node had
/// another key. Errors: also `io_error`, `bad_checksum`.
expected<unit> check_node_kept_its_key(const node_core& core, const identity& engine);

/// Sets `copy` and `halt` in the entry of a durable engine that is about to be hosted.
void describe_copy(const node_core& core, engine_entry& entry);

/// Returns the record that gives an engine which arrives here its next generation. `row` is the copy row that it has
/// brought, or empty. Errors: `io_error`, `bad_checksum`, those of msgpack_reader.
expected<record> record_of_arrival(const node_core& core, const identity& engine, byte_view row);

/// Returns the record that keeps an engine from starting while its data is restored. Errors: `io_error`,
/// `bad_checksum`.
expected<record> record_of_restore(const node_core& core, const identity& engine);

/// Tells all nodes that no copy of this stopped engine may run any more. Errors: `io_error`, `bad_checksum`.
expected<unit> retire_key(const node_core& core, const key_pair& key);

/// Returns the engines with a retired key for which this running engine has undelivered messages. Errors: as above.
expected<std::vector<identity>> retired_receivers_of(const node_core& core, const identity& engine);

/// Whether the node has a record that the engine with this key has taken part in a resharding. Errors: as above.
expected<bool> has_resharding_record(const node_core& core, const key_pair& key);

} // namespace hanse::internal
