// Moves engines with their data to and from this node, in parts through the control socket. The client takes them to
// another node (control/engine_move.hpp) or to a file (control/engine_file.hpp).
//
// At any time, an engine may run in one place. Each step is durable before the next one begins:
//   here: record `leaving` -> there: record `arriving`, store the data, record `here` -> here: record `gone`, erase the
//   data and the key
// After a crash, complete_move finishes or undoes what the record shows. A `leaving` engine stays so until the client
// has found out whether the other side has it. If the other side is a file, complete_move finds that out itself.
#pragma once

#include "hanse/node/hosting/engine_host.hpp"

namespace hanse::app {

/// After a restore, waits until peers have had time to fence the node's engines.
void await_fencing(node& host);

/// Completes or undoes what a move has left of an engine, as its record says. Error: `io_error`.
expected<unit> complete_move(engine_host& h, const identity& engine);

/// Records an exported engine without data as being here, unless this node knows a later copy. Does not start it.
expected<unit> store_exported_engine(engine_host& h, const std::string& text);

} // namespace hanse::app
