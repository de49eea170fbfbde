// Dead letters, for operators: the reliable messages that a durable engine has given up. docs/guide/durable.md says
// when that happens. These functions wait for the disk, so actors must not call them. An engine uses its
// durable_context.
#pragma once

#include "hanse/actors/node.hpp"
#include "hanse/protocols/turn/given_up_message.hpp"

namespace hanse {

/// Returns at most `limit` given-up messages whose numbers are above `after`, oldest first. The engine need not run.
expected<std::vector<given_up_message>> given_up_messages(node& n, const identity& engine, std::uint64_t after = 0,
                                                          std::size_t limit = 64);

/// Sends a given-up message as a new one, and returns when that is durable. If the message was in doubt, it may now be
/// handled twice. Errors: `not_found`, `engine_down` (the engine does not run here), `table_full`.
///
/// With the `retry_number` of a `set_aside_message` (engine_data.hpp), it reads those events from their topic's log,
/// and waits for their turns. Errors then also: `expired` (no log has some of them), `engine_error` (the engine has
/// skipped some of them again), `timed_out`.
expected<unit> send_again(node& n, const identity& engine, std::uint64_t number);

/// Erases a given-up message, or a record of events. Both functions also take the number of a `failed_object`
/// (object_data.hpp). Errors: `not_found`, `engine_down`.
expected<unit> drop_given_up(node& n, const identity& engine, std::uint64_t number);

} // namespace hanse
