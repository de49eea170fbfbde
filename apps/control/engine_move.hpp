// Moves an engine with its data between two running nodes, for the commands and the cluster runner.
#pragma once

#include "hanse/control/control_backend.hpp"
#include "hanse/control/requests/moves.hpp"

namespace hanse::app {

/// Whether a request may have taken effect, though it has failed.
bool may_have_arrived(const error& e);

/// Moves `engine`, a name or an identity, or completes its interrupted move. After
/// an error, the engine runs at `from` again. If a node could not be asked, the error is `in_doubt`: the engine then
/// runs on one node at most, and the caller should try again.
expected<named_engine> move_engine_between(const node_asker& from, const node_asker& to, const std::string& engine);

} // namespace hanse::app
