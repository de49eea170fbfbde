// What a node stores for its durable engines, for operators: look at values, and move or erase all data of an engine.
// These functions wait for the disk, so actors must not call them. They see committed data only. All can fail with
// `io_error`, and with `bad_checksum` if a row is damaged.
#pragma once

#include "hanse/actors/node.hpp"
#include "hanse/protocols/wire/durable.hpp"

namespace hanse {

struct stored_engine {
  identity id;
  std::uint64_t bytes = 0; ///< of its keys, values and timers, as the quota counts them
  bool is_running = false;
};

struct stored_value {
  std::string key;
  bytes value; ///< one msgpack value, like an argument in a body
};

/// A message or timer that its engine failed on, or the record of the events of one publisher that it has skipped.
struct set_aside_message {
  time_ms at_ms = 0;
  identity source;
  std::string reason;
  bytes body;
  std::uint64_t retry_number = 0; ///< of events, for hanse::send_again; otherwise 0
  std::uint64_t event_count = 0;  ///< of a record, which has no body
};

inline constexpr std::size_t set_aside_max = 64; ///< per engine, without records; a new one replaces the oldest

/// Returns the engines that have data on this node.
expected<std::vector<stored_engine>> stored_engines(node& n);

/// Returns at most `limit` values whose keys begin with `prefix`, in order, starting at the key `from`.
expected<std::vector<stored_value>> stored_values(node& n, const identity& engine, std::string_view prefix,
                                                  std::string_view from, std::size_t limit);

/// Returns the messages that an engine has set aside, oldest first, and then its records of events.
expected<std::vector<set_aside_message>> set_aside_messages(node& n, const identity& engine);

/// Returns the durable engines that an engine has spawned in its turns, and that have data on this node.
expected<std::vector<identity>> stored_children(node& n, const identity& engine);

/// Returns the idempotency keys that the node remembers for a plain engine, as opaque rows. Call it after
/// node::release to move the engine. The keys of a durable engine are among its data.
expected<std::vector<key_value_write>> read_idempotency_keys(node& n, const identity& engine);

/// Stores such rows at the engine's next node, and returns when they are durable. Call it before the engine starts
/// there. Errors: `bad_value`.
expected<unit> write_idempotency_keys(node& n, const identity& engine, std::vector<key_value_write> rows);

// The functions below fail with `permission_denied` while the engine runs here. node::release stops it.

/// Returns about `bytes_max` of the rows after the key `after`, which is empty at first. Returns none at the end. The
/// rows are opaque, and hold everything: values, timers, marks, subscriptions and unsent messages. Writes to a domain
/// that this node has performed are left out, so that the engine's next node does not repeat them.
expected<std::vector<key_value_write>> read_engine_data(node& n, const identity& engine, byte_view after,
                                                        std::size_t bytes_max);

/// Stores such rows, and returns when they are durable. Erase the engine's earlier data first. The data gets its next
/// generation; see engine_copies.hpp.
expected<unit> write_engine_data(node& n, const identity& engine, std::vector<key_value_write> rows);

/// Erases all rows of an engine, also damaged ones. That may take several commits, so call it again if it was
/// interrupted.
expected<unit> erase_engine_data(node& n, const identity& engine);

} // namespace hanse
